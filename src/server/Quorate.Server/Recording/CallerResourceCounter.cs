using System.Diagnostics;
using System.Runtime.InteropServices;
using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Observing;

namespace Quorate.Server.Recording;

/// <summary>
/// Counts, for one report, the connections, streams, calls, watchers and leases that each caller currently has at this member. A
/// connection that several users share counts for the latest of them.
/// </summary>
/// <param name="reader">
/// The user for whom the report is made, if that user may see only their own resources; null to count those of all users.
/// </param>
internal sealed class CallerResourceCounter(string? reader)
{
    /// <summary>
    /// A report lists at most this many of the oldest running calls, and for each kind of resource this many of the callers that
    /// hold the most.
    /// </summary>
    public const int MaxListed = 200;

    private static readonly Func<Holder, long>[] s_figures =
    [
        each => each.Connections, each => each.Streams, each => each.Leases, each => each.Watchers,
        each => each.LaggingWatchers, each => each.Calls,
    ];

    private readonly Dictionary<(string User, string Host), Holder> _holders = [];
    private readonly List<(ClientCall Call, Caller Caller)> _running = [];
    private (long All, long Attributed) _leases;

    /// <param name="asking">The call that asks for the report, which is left out.</param>
    public void Add(OpenConnections open, object? asking)
    {
        foreach (Caller caller in open.Callers)
        {
            Find(caller)?.Connections += 1;
        }

        foreach (ClientCall call in open.Calls.Where(call => call != asking))
        {
            Caller caller = call.Caller;
            if (!RpcMethod.All.TryGetValue(call.Method, out RpcMethod? method) || Find(caller) is not { } holder)
            {
                continue;
            }

            if (method.IsLongLived)
            {
                holder.Streams++;
            }
            else
            {
                holder.Calls++;
                _running.Add((call, caller));
            }
        }
    }

    public void Add(WatchStream stream, Caller caller)
    {
        if (Find(caller) is { } holder)
        {
            (int all, int lagging) = stream.CountWatchers();
            holder.Watchers += all;
            holder.LaggingWatchers += lagging;
        }
    }

    public void Add(Lessor leases)
    {
        _leases.All = leases.Count;
        foreach ((string name, int count) in leases.Grantees.Counts())
        {
            Find(Caller.Split(name))?.Leases += count;
            _leases.Attributed += count;
        }
    }

    public HeldResources ToMessage()
    {
        HashSet<Holder> listed = new(s_figures.SelectMany(figure =>
                _holders.Values.Where(each => figure(each) > 0).OrderByDescending(figure).Take(MaxListed)),
            ReferenceEqualityComparer.Instance);
        return new HeldResources
        {
            Holders = { listed },
            OmittedHolders = _holders.Count - listed.Count,
            Calls = { _running.OrderBy(each => each.Call.Start).Take(MaxListed).Select(Describe) },
            OmittedCalls = Math.Max(0, _running.Count - MaxListed),
            Leases = reader is null ? _leases.All : 0,
            AttributedLeases = reader is null ? _leases.Attributed : 0,
        };
    }

    private static RunningCall Describe((ClientCall Call, Caller Caller) running)
    {
        (ClientCall call, Caller caller) = running;
        ReadOnlySpan<byte> key = AccessedKeyExtractor.Of(call.Request, null) is [var first, ..] ? first.Key.Span : [];
        return new RunningCall
        {
            User = CallSubjectText.Truncate(caller.User),
            Address = caller.Address,
            Method = call.Method[(call.Method.LastIndexOf('/') + 1)..],
            Key = ByteString.CopyFrom(key[..Math.Min(key.Length, HotKeys.MaxKey)]),
            AgeMs = (long)Stopwatch.GetElapsedTime(call.Start).TotalMilliseconds,
        };
    }

    private Holder? Find(Caller caller) => Find((caller.User, caller.Host));

    /// <summary>
    /// Returns the counters for a user and host, and creates them if necessary; null if the reader may not see that user.
    /// </summary>
    private Holder? Find((string User, string Host) caller) => reader is not null && caller.User != reader ? null
        : CollectionsMarshal.GetValueRefOrAddDefault(_holders, caller, out _) ??=
            new Holder { User = CallSubjectText.Truncate(caller.User), Host = caller.Host };
}
