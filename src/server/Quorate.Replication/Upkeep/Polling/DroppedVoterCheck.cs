using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Upkeep.Polling;

/// <summary>
/// Looks for a second cluster at the peer URLs of the voters that --force-new-cluster has dropped. If both members of a pair
/// start with that flag while they cannot reach each other, each drops the other, and neither would ever call the other again.
/// </summary>
/// <remarks>It only reports: both clusters may have acknowledged writes, so an operator must choose.</remarks>
internal sealed class DroppedVoterCheck(MemberContext local, IReadOnlyList<string> droppedUrls)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);

    private readonly List<string> _urls = [.. droppedUrls];

    /// <summary>Completes when each of the URLs has been that of a member again.</summary>
    public async Task RunAsync()
    {
        while (_urls.Count > 0)
        {
            Task pause = local.Options.Time.PauseAsync(s_interval, local.Ending);

            // Until the member is ready, it may not have applied the removals.
            if (local.IsReady)
            {
                _urls.RemoveAll(url => local.Cluster.Members.Values.Any(member => member.IsAtAnyOf([url])));
                Concern?[] found = await Task.WhenAll(_urls.Select(AskAsync)).ConfigureAwait(false);
                local.Findings.Report("dropped-voters", found.OfType<Concern>());
            }

            await pause.ConfigureAwait(false);
        }
    }

    private async Task<Concern?> AskAsync(string url)
    {
        RemoteCluster? told = await local.Transport.AskAsync([url], local.Ending).ConfigureAwait(false);
        if (told is null || !IsSplit(told))
        {
            return null;
        }

        return new Concern(ConcernKind.OtherCluster, 0, $"{local.Options.Name} has dropped the voter at {url} with "
            + "--force-new-cluster, but another lineage of this cluster runs there. Each may have acknowledged writes that the "
            + "other lacks. Decide which data you want, and stop the other: see docs/operations/runbooks/lineage-mismatch.md");
    }

    /// <summary>Go etcd has no lineage, so only its list of members shows that it was forced too.</summary>
    private bool IsSplit(RemoteCluster told) => told.Lineage is null
        ? told.HasDropped(local.ClusterId, local.Id)
        : told.ClusterId == local.ClusterId && Lineage.Differ(told.Lineage, local.Lineage);
}
