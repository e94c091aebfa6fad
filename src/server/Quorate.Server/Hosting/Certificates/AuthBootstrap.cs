using Quorate.Auth;
using Quorate.Protocol;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>
/// Enables authentication in a new cluster that uses a cluster secret, before the member serves its first client. It adds the
/// role root and the user root, grants the role, and enables authentication. The replicated state determines the next step, so
/// all members may do this at once, and a restarted member continues it.
/// </summary>
internal static class AuthBootstrap
{
    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(100);

    public static async Task EnableAsync(Member member)
    {
        // Do this only while no key was ever written, that is, while the store is at its initial revision 1. A cluster that has
        // stored keys has clients, which enabling authentication would lock out.
        while (!member.Auth.IsEnabled && member.Keyspace.Revision <= 1 && !member.Ending.IsCancellationRequested)
        {
            try
            {
                // Wait until the member is ready before choosing a step, because until then its state may be older than the
                // cluster's.
                await (member.IsReady ? member.ProposeAsync(NextStep(member.Auth.View), member.Ending).AsTask()
                    : member.Ready.WaitAsync(member.Ending)).ConfigureAwait(false);
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException)
            {
                // The step has failed, for example because another member has already done it or the leader has changed. Pause,
                // and look at the state again.
                await Task.Delay(s_retryPause).ConfigureAwait(false);
            }
        }
    }

    private static InternalRaftRequest NextStep(AuthView view) => view switch
    {
        _ when !view.Roles.ContainsKey(AuthView.Root) => new() { AuthRoleAdd = new() { Name = AuthView.Root } },
        _ when !view.Users.ContainsKey(AuthView.Root) =>
            new() { AuthUserAdd = new() { Name = AuthView.Root, Options = new() { NoPassword = true } } },
        _ when !view.HasRootRole(AuthView.Root) =>
            new() { AuthUserGrantRole = new() { User = AuthView.Root, Role = AuthView.Root } },
        _ => new() { AuthEnable = new() },
    };
}
