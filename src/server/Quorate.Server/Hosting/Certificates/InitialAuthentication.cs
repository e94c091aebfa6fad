using Quorate.Auth;
using Quorate.Protocol;
using Member = Quorate.Server.Replication.Member;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>
/// Enables authentication in a new cluster with a secret, before the member serves its first client. Each step follows from the
/// replicated state, so all members may do this at once, and a restart continues it.
/// </summary>
internal static class InitialAuthentication
{
    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(100);

    public static async Task EnableAsync(Member member)
    {
        // A cluster that has ever stored a key has clients, which this would lock out.
        while (!member.Auth.IsEnabled && member.Keyspace.Revision <= 1 && !member.Ending.IsCancellationRequested)
        {
            try
            {
                // Until the member is ready, its state may be older than the cluster's.
                await (member.IsReady ? member.ProposeAsync(NextStep(member.Auth.View), member.Ending).AsTask()
                    : member.Ready.WaitAsync(member.Ending)).ConfigureAwait(false);
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException)
            {
                // Another member was faster, or the leader has changed.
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
