using Google.Protobuf;
using Grpc.Core;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Metrics;

namespace Quorate.Proxy.Watching;

/// <summary>The shared watches, by the client's auth token and by request. It is thread-safe.</summary>
internal sealed class SharedWatches
{
    private readonly Lock _lock = new();
    private readonly Dictionary<(string Caller, ByteString Request), SharedWatch> _watches = [];
    private readonly ProxyMetrics _metrics;
    private long _created;

    public SharedWatches(ProxyMetrics metrics) => (_metrics, Rounds) = (metrics, new ProgressRounds(CanAllResumeAsync));

    public WatchMemoryCharges Charges { get; } = new();

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public ProgressSupport Progress => field ??= new ProgressSupport(Time);

    /// <summary>The owner runs these rounds.</summary>
    public ProgressRounds Rounds { get; }

    public CatchUpSlots Slots { get; init; } = new(CatchUpSlots.CountFor(MemoryBudget.DefaultLimit), TimeProvider.System);

    /// <summary>The lowest revision at which a shared watch would resume now; 0 if there is none.</summary>
    public long OldestResumeRevision
    {
        get
        {
            lock (_lock)
            {
                return _watches.Values.Select(watch => watch.ResumeRevision).DefaultIfEmpty().Min();
            }
        }
    }

    /// <summary>
    /// Returns the key under which watchers can share a watch: the client's auth token, and the parts of the request that must be
    /// equal.
    /// </summary>
    public static (string, ByteString) KeyOf(string caller, WatchCreateRequest request) =>
        (caller, Comparable(request).ToByteString());

    /// <summary>
    /// Adds a watcher that is up to date to the shared watch of its range, which is created if necessary. Returns that shared
    /// watch, or null if it has just ended or has already delivered events that the watcher lacks.
    /// </summary>
    public SharedWatch? TryJoin(Watcher watcher, ClientWatchStream stream, WatchCreateRequest wanted)
    {
        (string, ByteString) key = KeyOf(stream.Caller, wanted);
        lock (_lock)
        {
            if (!_watches.TryGetValue(key, out SharedWatch? watch))
            {
                WatchCreateRequest request = Comparable(wanted);
                request.StartRevision = watcher.Next;
                _watches[key] = watch = new SharedWatch(stream, request, _metrics, Time, Rounds, ended => Remove(key, ended))
                {
                    Number = ++_created,
                };
            }

            return watch.TryAdd(watcher) ? watch : null;
        }
    }

    /// <summary>
    /// Returns a copy of the request with fixed values in the fields in which watchers that share a watch may differ. It always
    /// asks for progress notifications, because some of those watchers may want them.
    /// </summary>
    public static WatchCreateRequest Comparable(WatchCreateRequest request)
    {
        WatchCreateRequest comparable = request.Clone();
        comparable.StartRevision = 0;
        comparable.WatchId = 0;
        comparable.Fragment = false;
        comparable.ProgressNotify = true;
        return comparable;
    }

    /// <summary>
    /// Returns whether a member confirms that it has the history from which the watch that is furthest behind would resume. A
    /// compaction is the same for all users, so the newest watch asks, whose token is the least likely to have expired. A refused
    /// token is not used again, because members log each refusal.
    /// </summary>
    private async Task<bool> CanAllResumeAsync(CancellationToken cancellation)
    {
        (string caller, SharedWatch? reader) = ("", null);
        lock (_lock)
        {
            foreach (((string token, _), SharedWatch watch) in _watches)
            {
                if (!watch.IsTokenRefused && watch.Number > (reader?.Number ?? 0))
                {
                    (caller, reader) = (token, watch);
                }
            }
        }

        if (reader is null)
        {
            return false;
        }

        try
        {
            // The revision at which a watch resumes may not exist yet, but the one before does.
            await reader.ReadAtAsync(OldestResumeRevision - 1, cancellation).ConfigureAwait(false);
            return true;
        }
        catch (EtcdException error)
        {
            if (error.Code is StatusCode.Unauthenticated or StatusCode.PermissionDenied or StatusCode.InvalidArgument)
            {
                NoteRefusal(caller);
            }

            return false;
        }
    }

    private void NoteRefusal(string caller)
    {
        lock (_lock)
        {
            foreach (((string token, _), SharedWatch watch) in _watches)
            {
                watch.IsTokenRefused |= token == caller;
            }
        }
    }

    private void Remove((string, ByteString) key, SharedWatch ended)
    {
        lock (_lock)
        {
            if (_watches.GetValueOrDefault(key) == ended)
            {
                _watches.Remove(key);
            }
        }
    }
}
