using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.SpaceUse;
using Quorate.Protocol.Verdicts;

namespace Quorate.Etcdctl.Commands;

/// <summary>Tells an operator whose cluster has a NOSPACE alarm what a compaction would free.</summary>
internal static class CompactionAdvice
{
    private const string Kubernetes = "Kubernetes cannot compact during the alarm, because its compactor begins with a put";

    /// <summary>Measuring reads the whole database, and the status must not wait long for that.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(3);

    /// <summary>Returns the concerns of a verdict, with the advice after a NOSPACE alarm.</summary>
    public static async Task<IReadOnlyList<Concern>> AddAsync(ClusterVerdict verdict, EtcdClient client)
    {
        List<Concern> concerns = [.. verdict.Concerns];
        int alarm = concerns.FindIndex(ClusterConcernFinder.IsNoSpaceAlarm);
        if (alarm >= 0 && verdict.HasLeader)
        {
            concerns.Insert(alarm + 1, await FindAsync(client).ConfigureAwait(false));
        }

        return concerns;
    }

    private static async Task<Concern> FindAsync(EtcdClient client)
    {
        using var limit = new CancellationTokenSource(s_patience);
        (string revision, string gain) = ("REVISION", "`etcdctl du` shows what a compaction would free");
        try
        {
            StatusResponse status = await client.CallAsync((calls, options) => new Maintenance.MaintenanceClient(calls)
                .StatusAsync(new StatusRequest(), options), isRead: true, limit.Token).ConfigureAwait(false);
            revision = $"{status.Header.Revision}";
            SpaceResponse usage = await client.CallAsync((calls, options) => new Space.SpaceClient(calls)
                .SpaceUsageAsync(new() { Depth = 1, Limit = 1 }, options), isRead: true, limit.Token).ConfigureAwait(false);
            gain = usage.Restricted ? gain : Describe(usage);
            revision = usage is { Restricted: false, Total.HistoryRevisions: 0 } ? "REVISION" : revision;
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            // The member runs Go etcd, its database is large, or the user may not measure it.
        }

        return new Concern(ConcernKind.NotCompacted, 0, $"{gain}. {Kubernetes}. To discard all history",
            $"etcdctl compact {revision} --physical --command-timeout=10m");
    }

    private static string Describe(SpaceResponse usage) => usage switch
    {
        { Total.HistoryRevisions: 0 } => "A compaction would free nothing until keys are deleted",
        _ => $"A compaction would free about {GoText.Size(usage.Total.HistoryBytes)} of the database"
            + (usage.HistoryMemory > 0 ? $" and {GoText.Size(usage.HistoryMemory)} of memory" : ""),
    };
}
