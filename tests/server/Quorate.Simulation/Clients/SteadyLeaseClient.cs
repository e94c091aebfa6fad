using Quorate.Protocol;
using Quorate.Simulation.Cluster;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Clients;

/// <summary>
/// Renews a lease every second at each member that claims to lead. The lease must survive every fault, except that of a leader
/// that takes no calls, such as a suspended one. After that fault the client starts again with a new lease.
/// </summary>
internal sealed class SteadyLeaseClient(ClusterOfMachines cluster, Random random)
{
    public const int Ttl = 3;

    private readonly Caller _caller = new(cluster, random);
    private long _id = 800_000_000;
    private Task? _grant;

    public bool HasStopped { get; set; }

    public async Task RunAsync()
    {
        while (!HasStopped)
        {
            Machine[] leaders = [.. cluster.Machines.Where(machine => machine is { IsUp: true, Member.IsLeader: true })];
            if (leaders.Any(leader => !leader.IsServing) || _grant is { IsCompleted: true, IsCompletedSuccessfully: false })
            {
                (_id, _grant) = (_id + 1, null);
            }

            foreach (Machine leader in leaders.Where(leader => leader.IsServing))
            {
                _grant ??= _caller.Propose<LeaseGrantResponse>(leader.Member!,
                    new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = _id, TTL = Ttl } });
                cluster.Begin(() => RenewAsync(leader.Member!, _id, _grant.IsCompletedSuccessfully));
            }

            await _caller.Sleep(TimeSpan.FromSeconds(1));
        }
    }

    private async Task RenewAsync(Member member, long id, bool isGranted)
    {
        try
        {
            long ttl = await member.RenewLeaseAsync(id, CancellationToken.None);
            Truth.Expect(ttl > 0 || !isGranted || id != _id || HasStopped, "a lease has ended although it was steadily renewed");
        }
        catch (Exception error) when (Caller.IsExpected(error))
        {
            cluster.Unanswered++;
        }
    }
}
