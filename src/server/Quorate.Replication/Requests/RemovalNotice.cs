using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Requests;

/// <summary>Lets a running member send its clients away before it is removed.</summary>
/// <remarks>
/// Afterwards it would be too late: the others disconnect a removed member, so it never learns the outcome of its clients' last
/// writes. The notice is only a courtesy. If it gets lost, or the member runs Go etcd, the removal goes ahead. If its sender
/// crashes, the member takes its clients back by itself.
/// </remarks>
internal static class RemovalNotice
{
    /// <summary>Announces a removal, makes it, and withdraws the notice if it fails.</summary>
    /// <param name="patience">How long to wait for the member at most. The transport has a limit of its own.</param>
    public static async Task AroundAsync(MemberContext local, ulong id, TimeSpan patience, Func<Task> remove)
    {
        // The clients of the last voter have nowhere to go, and without a leader the removal is unlikely to succeed.
        ClusterView view = local.Cluster;
        ClusterMember? member = local.LeaderId != 0 && local.IsConnected(id) && view.Voters.Any(voter => voter.Id != id)
            ? view.Members.GetValueOrDefault(id) : null;
        Task notice = SendAsync(isWithdrawn: false);
        await notice.WaitAsync(patience, local.Options.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        local.Supervisor.Observe("removal", notice);
        try
        {
            await remove().ConfigureAwait(false);
        }
        catch
        {
            local.Supervisor.Observe("removal", SendAsync(isWithdrawn: true));
            throw;
        }

        Task SendAsync(bool isWithdrawn) => member switch
        {
            null => Task.CompletedTask,
            _ when id == local.Id => ReceiveAsync(local, isWithdrawn),
            _ => local.Transport.AnnounceRemovalAsync(member, isWithdrawn),
        };
    }

    public static Task ReceiveAsync(MemberContext local, bool isWithdrawn)
    {
        if (isWithdrawn)
        {
            local.Options.ClientPorts?.Recall();
            return Task.CompletedTask;
        }

        return local.Options.ClientPorts?.DismissAsync() ?? Task.CompletedTask;
    }
}
