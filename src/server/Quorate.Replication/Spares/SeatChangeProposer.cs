using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Spares;

/// <summary>
/// Proposes the membership changes that the leader makes by itself for spares and drains. A change is appended only if the member
/// list is still the one that it was decided on, and its condition still holds.
/// </summary>
internal sealed class SeatChangeProposer(MemberContext local, Proposer proposer)
{
    public async Task RemoveAsync(ClusterView view, ClusterMember member, string reason, Func<bool> holds)
    {
        await RemovalNotice.AroundAsync(local, member.Id, Timeout.InfiniteTimeSpan,
            () => ProposeAsync(view, ConfChangeType.RemoveNode, member.Id, ReleasedMembers.ContextFor(member.Id), holds))
            .ConfigureAwait(false);
        local.Changes.Record("MemberRemove", $"removed {member.Label}, because {reason}");
    }

    public Task ProposeAsync(ClusterView view, ConfChangeType type, ulong id, ReadOnlyMemory<byte> context, Func<bool> holds) =>
        proposer.ProposeChangeAsync(type, id, context, local.Ending, () => ReferenceEquals(local.Cluster, view) && holds());
}
