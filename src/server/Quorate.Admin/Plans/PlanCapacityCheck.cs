using Grpc.Core;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Diagnostics.SpaceUse;
using Quorate.Protocol;

namespace Quorate.Admin.Plans;

/// <summary>
/// Checks, before anything is written, that the steps of a plan fit into the limits of prefixes and into the database's quota.
/// </summary>
internal sealed class PlanCapacityCheck(EtcdClient client, IReadOnlyList<LimitInfo> limits)
{
    /// <summary>
    /// A warning for the operator. Operators usually compact when a prefix or the database is full, but that discards the old
    /// revisions that an undo reads.
    /// </summary>
    public const string CompactionWarning = "Do not compact to free space: without a backup, that destroys the old values";

    private readonly Growth[] _prefixes =
        [.. limits.Where(limit => limit.Kind is LimitKind.Bytes or LimitKind.Keys).Select(limit => new Growth(limit))];

    private readonly Leaves _leaves = new();
    private bool _hasPuts;

    public static async Task<PlanCapacityCheck> ReadAsync(EtcdClient client, CancellationToken cancellation) =>
        new(client, await IfToldAsync(client.ListLimitsAsync(cancellation)).ConfigureAwait(false) ?? []);

    /// <summary>Counts a step that writes. The steps should come in the order of their writes, and are not kept.</summary>
    public void Add(PlanStep step)
    {
        _leaves.Add(SizeOf(step));
        _hasPuts |= step.Then is not null;
        foreach (Growth growth in _prefixes)
        {
            growth.Add(step);
        }
    }

    /// <summary>
    /// Returns a description and a remedy for each obstacle. A limit or quota that the member does not report is not checked.
    /// </summary>
    public async Task<IReadOnlyList<string>> FindObstaclesAsync(CancellationToken cancellation)
    {
        List<string> obstacles = [.. _prefixes.Where(each => each.Peak > each.Limit.Max)
            .Select(each => Describe(each.Limit, each.Peak!.Value))];
        if (_hasPuts)
        {
            StatusResponse status = await IfToldAsync(client.CallAsync((calls, options) =>
                new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options), isRead: true, cancellation))
                .ConfigureAwait(false) ?? new();
            if (status.DbSizeQuota == 0)
            {
                (status.DbSizeInUse, status.DbSizeQuota) =
                    await QuotaMetrics.ReadAsync(client, cancellation).ConfigureAwait(false);
            }

            obstacles.AddRange(CheckQuota(status, status.DbSizeInUse + _leaves.Bytes));
        }

        return obstacles;
    }

    private static long SizeOf(PlanStep step) =>
        SpaceTotals.OfRevision(step.Key.Length, step.Then?.Value.Length ?? 0, isLive: true).Bytes;

    private static IEnumerable<string> CheckQuota(StatusResponse status, long needed)
    {
        if (status.DbSizeQuota > 0 && needed >= status.DbSizeQuota)
        {
            yield return $"The database may grow to {needed} bytes, and its quota is {status.DbSizeQuota}. "
                + "Restart the members with a higher --quota-backend-bytes, or choose a narrower prefix.";
        }

        if (status.Errors.Any(error => error.Contains("alarm:NOSPACE", StringComparison.Ordinal)))
        {
            yield return "The NOSPACE alarm is on. `etcdctl member status` tells how to end it.";
        }
    }

    private static string Describe(LimitInfo limit, long needed)
    {
        string unit = limit.Kind == LimitKind.Bytes ? "bytes" : "keys";
        return $"The prefix {GoText.Quote(limit.Subject.Wire.Span)} is limited to {limit.Max} {unit}, and needs {needed}. "
            + "Raise the limit at least that far:\n  "
            + ShellCommandText.Format("etcdctl", "limit", "set", "prefix", limit.Subject.Wire.ToStringUtf8(),
                $"--{unit}={needed}");
    }

    /// <summary>
    /// Returns the result of a call, or null if the member will not give it: Go etcd has no limits for prefixes, and some of its
    /// versions show the status only to root.
    /// </summary>
    private static async Task<T?> IfToldAsync<T>(Task<T> call)
        where T : class
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Code is StatusCode.Unimplemented or StatusCode.PermissionDenied
            or StatusCode.Unknown)
        {
            return null;
        }
    }

    /// <summary>
    /// Estimates the space that rows take in the database's B+ tree. A leaf of the tree occupies whole pages, holds at least two
    /// rows, and is filled to 90%. Another 5% is added for the inner nodes. The estimate errs on the high side, because exceeding
    /// the quota would stop the writes of the whole cluster.
    /// </summary>
    private sealed class Leaves
    {
        private const int Page = 4096;

        private long _closedPages;
        private long _openRows;
        private long _openBytes;

        public long Bytes => (_closedPages + OpenPages) * Page * 21 / 20;

        private long OpenPages => (_openBytes / Page) + 1;

        public void Add(long rowBytes)
        {
            if (_openRows >= 2 && _openBytes + rowBytes > Page * 9 / 10)
            {
                (_closedPages, _openRows, _openBytes) = (_closedPages + OpenPages, 0, 0);
            }

            _openRows++;
            _openBytes += rowBytes;
        }
    }

    private sealed class Growth(LimitInfo limit)
    {
        private long _ofPuts;
        private long _ofDeletions;

        public LimitInfo Limit => limit;

        /// <summary>
        /// The keys or bytes that the prefix will have after the last put. It is null if no put adds to that number, because the
        /// limit then cannot refuse any.
        /// </summary>
        public long? Peak => _ofPuts > 0 ? limit.Used + _ofDeletions + _ofPuts : null;

        public void Add(PlanStep step)
        {
            if (step.Then is null && PlanPosition.IsLate(step))
            {
                return;
            }

            long cost = (limit.Kind, step.Action) switch
            {
                _ when !step.Key.Span.StartsWith(limit.Subject.Wire.Span) => 0,
                (LimitKind.Bytes, _) => SizeOf(step),
                (_, PlanAction.Create) => 1,
                (_, PlanAction.Delete) => -1,
                _ => 0,
            };
            (step.Then is null ? ref _ofDeletions : ref _ofPuts) += cost;
        }
    }
}
