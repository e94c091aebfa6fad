using Grpc.Core;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Mvcc;
using Quorate.Protocol;

namespace Quorate.Backup.Undo;

/// <summary>Checks before the first write that a plan fits into the limits of prefixes and into the quota.</summary>
internal static class UndoCapacity
{
    /// <summary>The usual remedy for a full prefix or database is the one thing that an undo cannot survive.</summary>
    public const string CompactionWarning = "Do not compact to free space: without a backup, that destroys the old values";

    /// <summary>Returns a sentence with the remedy for each obstacle. What the member does not tell is not checked.</summary>
    public static async Task<IReadOnlyList<string>> FindObstaclesAsync(EtcdClient client, PlanFile plan,
        CancellationToken cancellation)
    {
        IReadOnlyList<LimitInfo> limits = await IfToldAsync(client.ListLimitsAsync(cancellation)).ConfigureAwait(false) ?? [];
        (LimitInfo Limit, Growth Growth)[] prefixes =
            [.. limits.Where(limit => limit.Kind is LimitKind.Bytes or LimitKind.Keys).Select(limit => (limit, new Growth()))];
        long bytes = 0;
        bool hasPuts = false;
        foreach (UndoStep step in plan.Read())
        {
            bytes += StoredSizeOf(step);
            hasPuts |= step.Then is not null;
            foreach ((LimitInfo limit, Growth growth) in prefixes)
            {
                if (step.Key.Span.StartsWith(limit.Subject.Wire.Span))
                {
                    growth.Add(step, limit.Kind);
                }
            }
        }

        List<string> obstacles = [.. prefixes.Where(each => each.Limit.Used + each.Growth.Peak > each.Limit.Max)
            .Select(each => Describe(each.Limit, each.Limit.Used + each.Growth.Peak!.Value))];
        if (hasPuts && await IfToldAsync(client.CallAsync((calls, options) =>
            new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options), isRead: true, cancellation))
            .ConfigureAwait(false) is { } status)
        {
            obstacles.AddRange(CheckQuota(status, status.DbSizeInUse + bytes));
        }

        return obstacles;
    }

    /// <summary>
    /// A leaf has whole pages and at least two rows, and is filled to nine tenths. A twentieth is added for the branches, because
    /// an estimate that is too low would stop the writes of the whole cluster.
    /// </summary>
    private static long StoredSizeOf(UndoStep step)
    {
        const int Page = 4096;
        long row = HistorySizeScan.SizeOf(step.Key.Length, step.Then?.Value.Length ?? 0);
        long rows = Math.Max(2, Page * 9 / 10 / row);
        return ((rows * row / Page) + 1) * Page / rows * 21 / 20;
    }

    private static IEnumerable<string> CheckQuota(StatusResponse status, long needed)
    {
        if (status.DbSizeQuota > 0 && needed >= status.DbSizeQuota)
        {
            yield return $"The database may grow to {needed} bytes, and its quota is {status.DbSizeQuota}. "
                + "Restart the members with a higher --quota-backend-bytes, or undo a narrower prefix.";
        }

        if (status.Errors.Any(error => error.Contains("alarm:NOSPACE", StringComparison.Ordinal)))
        {
            yield return "The NOSPACE alarm is on. Raise --quota-backend-bytes or free disk space, and disarm the alarm.";
        }
    }

    private static string Describe(LimitInfo limit, long needed)
    {
        string unit = limit.Kind == LimitKind.Bytes ? "bytes" : "keys";
        return $"The prefix {GoText.Quote(limit.Subject.Wire.Span)} is limited to {limit.Max} {unit}, and needs {needed}. "
            + "Raise the limit at least that far:\n  "
            + ShellCommand.Format("etcdctl", "limit", "set", "prefix", limit.Subject.Wire.ToStringUtf8(), $"--{unit}={needed}");
    }

    /// <summary>Go etcd has no limits, and some of its versions show the status only to root.</summary>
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

    private sealed class Growth
    {
        private long _sum;

        /// <summary>The highest growth after a step that the cluster can refuse; null if there is no such step.</summary>
        public long? Peak { get; private set; }

        public void Add(UndoStep step, LimitKind kind)
        {
            long cost = (kind, step.Action) switch
            {
                (LimitKind.Bytes, _) => HistorySizeScan.SizeOf(step.Key.Length, step.Then?.Value.Length ?? 0),
                (_, UndoAction.Create) => 1,
                (_, UndoAction.Delete) => -1,
                _ => 0,
            };
            _sum += cost;
            if (cost > 0 && step.Then is not null)
            {
                Peak = Math.Max(Peak ?? _sum, _sum);
            }
        }
    }
}
