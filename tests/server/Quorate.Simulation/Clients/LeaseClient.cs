using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Simulation.Cluster;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Clients;

/// <summary>
/// Grants a lease, attaches a key, renews the lease for a while and then lets it expire. The key must exist as long as the lease
/// is renewed, and must be deleted afterwards (invariant N18 in spec 08 §20.4).
/// </summary>
internal sealed class LeaseClient(ClusterOfMachines cluster, int number, Random random)
{
    public const int MaxTtl = 7;

    private readonly Caller _caller = new(cluster, random);
    private int _leases;

    public async Task RunAsync()
    {
        while (!cluster.IsEnding)
        {
            await _caller.Sleep(TimeSpan.FromMilliseconds(random.Next(100, 2000)));
            if (!cluster.IsEnding && _caller.Pick() is { } member)
            {
                try
                {
                    await LiveAsync(member);
                }
                catch (Exception error) when (Caller.IsExpected(error))
                {
                    cluster.Unanswered++;
                }
            }
        }
    }

    private async Task LiveAsync(Member member)
    {
        var lease = new LeaseHistory
        {
            Id = ((number * 1_000_000) + ++_leases) * (random.Next(2) == 0 ? 1 : -1),
            Key = $"lease-{number}-{_leases}"
        };
        LeaseGrantResponse grant = await _caller.Propose<LeaseGrantResponse>(member,
            new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = lease.Id, TTL = random.Next(2, MaxTtl + 1) } });
        lease.Ttl = TimeSpan.FromSeconds(grant.TTL);
        cluster.Leases.Add(lease);
        TimeSpan asked = cluster.Scheduler.Now;
        PutResponse put = await _caller.Propose<PutResponse>(member, new InternalRaftRequest
        {
            Put = new PutRequest
            {
                Key = ByteString.CopyFromUtf8(lease.Key),
                Value = ByteString.CopyFromUtf8(lease.Key),
                Lease = lease.Id
            },
        });
        lease.PutRevision = put.Header.Revision;
        int renewals = random.Next(12);
        for (int i = 0; i < renewals && !cluster.IsEnding; i++)
        {
            // Delay some keep-alives, and try to send them to a deposed leader: of all members that claim to be the leader, pick
            // the one with the lowest term.
            bool isLate = random.Next(6) == 0;
            await _caller.Sleep(isLate ? lease.Ttl * (0.8 + (1.5 * random.NextDouble())) : lease.Ttl / 3);
            if (cluster.IsEnding)
            {
                return;
            }

            if ((isLate ? cluster.Machines.Where(machine => machine is { IsServing: true, Member.IsLeader: true })
                .MinBy(machine => machine.Member!.Term)?.Member : _caller.Pick()) is not { } next)
            {
                continue;
            }

            asked = cluster.Scheduler.Now;
            using var limit = new CancellationTokenSource(Caller.CallTimeout, cluster.Clock);
            if (await next.RenewLeaseAsync(lease.Id, limit.Token).WaitAsync(Caller.CallTimeout, cluster.Clock) == 0)
            {
                return;
            }

            // Count the TTL from when the keep-alive was sent, because the leader cannot have renewed the lease earlier.
            lease.KeptUntil = asked + lease.Ttl;
        }
    }
}
