using Quorate.Diagnostics.Supervision;
using Quorate.Mvcc;
using Quorate.Replication;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Reports a concern for each prefix that is at its limit: it has next to no room, or none for a write that this member has just
/// refused. The use alone would not tell, because large values are refused long before the last byte is taken. It also reports
/// each user whose reads this member has just refused.
/// </summary>
internal sealed class ReachedLimitMonitor(Member member, TenantLimits limits)
{
    /// <summary>A member's report has to fit into an HTTP header, so it names only a few limits.</summary>
    private const int MaxNamed = 3;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    /// <summary>How long a refusal counts. One write that was far too large must not leave a concern for good.</summary>
    private static readonly TimeSpan s_memory = TimeSpan.FromMinutes(3);

    private readonly Lock _lock = new();
    private readonly Dictionary<ActiveLimit, (long Cost, long Timestamp)> _refusals = [];
    private int _isRunning;

    public void Start()
    {
        limits.Refused += NoteRefusal;
        limits.Changed += RunIfNeeded;
        RunIfNeeded();
    }

    /// <summary>The room below which a limit counts as reached. A limit of 0 counts only while it refuses.</summary>
    private static long LeastRoom(StoredLimit role) => role switch
    {
        { Max: 0 } => 0,
        { Kind: Kind.Keys } => 1,
        _ => Math.Max(role.Max / 100, HistorySizeScan.SizeOf(role.Subject.Length, 0)),
    };

    /// <summary>A member that has never had a limit of a prefix or of reads is spared the timer.</summary>
    private void RunIfNeeded()
    {
        if (limits.All.Any(limit => limit is { Role.IsOfPrefix: true } or ReadRateLimit)
            && Interlocked.Exchange(ref _isRunning, 1) == 0)
        {
            member.Options.Supervisor.Run("prefix-limits", RunAsync, member.Ending);
        }
    }

    private async Task RunAsync()
    {
        TimeProvider time = member.Options.Time;
        while (true)
        {
            await time.PauseAsync(time.Coalesce(s_interval), member.Ending).ConfigureAwait(false);
            Check();
        }
    }

    private void NoteRefusal(LimitReservation claim)
    {
        if (!claim.Limit.Role.IsOfPrefix)
        {
            return;
        }

        lock (_lock)
        {
            // Report the first refusal before its client learns of it, so that the status explains it at once. The timer
            // sees to later ones, of which there can be a flood.
            bool isFirst = !_refusals.ContainsKey(claim.Limit);
            _refusals[claim.Limit] = (claim.Cost, member.Options.Time.GetTimestamp());
            if (isFirst)
            {
                Check();
            }
        }
    }

    private void Check()
    {
        if (member.Keyspace.IsLoading)
        {
            return;
        }

        lock (_lock)
        {
            foreach ((ActiveLimit limit, (_, long timestamp)) in _refusals)
            {
                if (member.Options.Time.GetElapsedTime(timestamp) > s_memory)
                {
                    _refusals.Remove(limit);
                }
            }

            // Prefixes come first, because they stay full until somebody acts.
            StoredLimit[] full = [.. limits.All.Where(IsFull).Concat(limits.All.Where(RefusesReads))
                .Select(limit => limit.Role).Take(MaxNamed + 1)];
            Concern[] found =
                [.. full.Select((role, index) => index < MaxNamed ? LimitConcerns.Of(role) : LimitConcerns.More)];

            // A limit that is raised or deleted takes its concern with it, without waiting for the next check.
            member.Findings.Report("limits", found,
                concern => limits.All.Any(limit => limit.Role == full[Array.IndexOf(found, concern)]));
        }
    }

    private static bool RefusesReads(ActiveLimit limit) => (limit as ReadRateLimit)?.SinceRefusal <= s_memory;

    private bool IsFull(ActiveLimit limit) => limit.Role.IsOfPrefix
        && Math.Max(LeastRoom(limit.Role), _refusals.GetValueOrDefault(limit).Cost) is > 0 and long needed
        && limit.Role.Max - limit.Used < needed;
}
