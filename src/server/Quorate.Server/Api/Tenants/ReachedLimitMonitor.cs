using Quorate.Diagnostics.Supervision;
using Quorate.Mvcc;
using Quorate.Replication;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Reports a concern for each prefix that is at its limit: it has next to no room, or none for a write that this member has just
/// refused. The use alone would not tell, because large values are refused long before the last byte is taken.
/// </summary>
/// <remarks>
/// Any user can read concerns, so their texts have only what the metrics show too. They have no figure that changes, so that the
/// texts of all members are equal, and a verdict lists each only once.
/// </remarks>
internal sealed class FullPrefixMonitor(Member member, TenantLimits limits)
{
    /// <summary>A member's report has to fit into an HTTP header, so it names only a few prefixes, and cuts long ones.</summary>
    private const int MaxNamed = 3;
    private const int MaxPrefixLength = 100;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    /// <summary>How long a refusal counts. One write that was far too large must not leave a concern for good.</summary>
    private static readonly TimeSpan s_memory = TimeSpan.FromMinutes(3);

    private static readonly Concern s_more = new(ConcernKind.LimitReached, 0,
        "More prefixes are at their limits. `etcdctl limit list` shows all");

    private readonly Lock _lock = new();
    private readonly Dictionary<ActiveLimit, (long Cost, long Timestamp)> _refusals = [];
    private int _isRunning;

    public void Start()
    {
        limits.Refused += NoteRefusal;
        limits.Changed += RunIfNeeded;
        RunIfNeeded();
    }

    private static Concern Describe(StoredLimit role)
    {
        string text = role.SubjectText;
        string prefix = text.Length > MaxPrefixLength ? $"{string.Concat(text.EnumerateRunes().Take(MaxPrefixLength))}..." : text;
        string remedy = role.Kind == Kind.Bytes
            ? "refuses writes. History counts too, and `etcdctl du` shows how much. Compact it, or raise the limit"
            : "refuses new keys and locks. Delete keys, or raise the limit";
        return new Concern(ConcernKind.LimitReached, 0,
            $"The prefix \"{prefix}\" is at its limit of {role.Max} {role.KindName}, and {remedy}");
    }

    /// <summary>The room below which a limit counts as reached. A limit of 0 counts only while it refuses.</summary>
    private static long LeastRoom(StoredLimit role) => role switch
    {
        { Max: 0 } => 0,
        { Kind: Kind.Keys } => 1,
        _ => Math.Max(role.Max / 100, HistorySizeScan.SizeOf(role.Subject.Length, 0)),
    };

    /// <summary>A member that has never had a limit of a prefix is spared the timer.</summary>
    private void RunIfNeeded()
    {
        if (limits.All is [.., { Role.IsOfPrefix: true }] && Interlocked.Exchange(ref _isRunning, 1) == 0)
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

            StoredLimit[] full = [.. limits.All.Where(IsFull).Select(limit => limit.Role).Take(MaxNamed + 1)];
            Concern[] found = [.. full.Select((role, index) => index < MaxNamed ? Describe(role) : s_more)];

            // A limit that is raised or deleted takes its concern with it, without waiting for the next check.
            member.Findings.Report("limits", found,
                concern => limits.All.Any(limit => limit.Role == full[Array.IndexOf(found, concern)]));
        }
    }

    private bool IsFull(ActiveLimit limit) => limit.Role.IsOfPrefix
        && Math.Max(LeastRoom(limit.Role), _refusals.GetValueOrDefault(limit).Cost) is > 0 and long needed
        && limit.Role.Max - limit.Used < needed;
}
