using Quorate.Client.Connections;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;

namespace Quorate.Proxy.Gateway;

/// <summary>
/// Asks each address of the gateway's endpoints for its health. An accepted connection proves little, because a spare, a member
/// that waits to join and a hung member accept connections too.
/// </summary>
internal sealed class GatewayHealthChecks(ClusterConnection members, GatewayRoutes routes, EtcdLog log)
{
    /// <summary>
    /// The longest pause while no member has ever answered. A gateway without a profile usually cannot talk to members with TLS,
    /// and they log each attempt.
    /// </summary>
    private static readonly TimeSpan s_longestPause = TimeSpan.FromHours(1);

    private readonly Dictionary<Endpoint, bool> _wasServing = [];
    private readonly Supervisor _supervisor = Supervisor.ForProcess(log);
    private bool _hasAnswered;

    public async Task RunAsync(CancellationToken cancellation)
    {
        EndpointPool pool = members.Endpoints;
        TimeSpan pause = MemberFollower.ServiceInterval;
        while (!cancellation.IsCancellationRequested)
        {
            // No check is awaited, so that a hung member or a slow name server delays no other.
            _supervisor.Observe("member-check", pool.Sources.RefreshOwnAsync());
            Check(pool.All);
            Task due = Task.Delay(pause, members.Options.NetworkTime, cancellation);
            while (!due.IsCompleted)
            {
                Task change = pool.NextChange;
                Check(pool.All.Where(member => member.State == EndpointState.Idle));
                Apply(pool);
                await Task.WhenAny(change, due).ConfigureAwait(false);
            }

            bool canTalk = _hasAnswered || members.Options.Tls is FileTlsOptions { Client.Own: not null }
                || members.Follower?.Members.Known is not null;
            pause = canTalk ? MemberFollower.ServiceInterval : DoublingPause.After(pause, s_longestPause);
        }
    }

    private void Check(IEnumerable<Endpoint> due)
    {
        foreach (Endpoint member in due)
        {
            _supervisor.Observe("member-check", member.CheckAsync());
        }
    }

    private void Apply(EndpointPool pool)
    {
        if (members.Options.EndpointProfile is not null)
        {
            routes.Use(pool.Sources.PreferredNames.Select(GatewayAddresses.Parse));
        }

        IReadOnlyList<Endpoint> all = pool.All;
        foreach (Endpoint gone in _wasServing.Keys.Except(all).ToArray())
        {
            _wasServing.Remove(gone);
        }

        foreach (Endpoint member in all)
        {
            if (GatewayRoutes.Serves(member))
            {
                NoteServing(member);
            }
            else if (_wasServing.GetValueOrDefault(member))
            {
                _wasServing[member] = false;
                log.Warn("deactivated endpoint", ("address", $"{member.Address}"), ("interval", MemberFollower.ServiceInterval),
                    ("error", member.Trouble));
            }
        }
    }

    private void NoteServing(Endpoint member)
    {
        if (!_wasServing.GetValueOrDefault(member, defaultValue: true))
        {
            log.Info("activated", ("address", $"{member.Address}"));
        }

        (_wasServing[member], _hasAnswered) = (true, true);
        routes.EndpointOf(member)?.IsActive = true;
        members.Follower?.Start();
    }
}
