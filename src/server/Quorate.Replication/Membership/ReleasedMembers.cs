using System.Text;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Membership;

/// <summary>
/// Tells the members that the leader has removed by itself, for a spare or a drain, from those that an operator has removed. Only
/// the hosts of the former may return as spares.
/// </summary>
/// <remarks>
/// The mark is the context of the removal, which etcd and earlier releases ignore. If no voter has recorded it, the host stays
/// out and keeps its files.
/// </remarks>
internal static class ReleasedMembers
{
    /// <summary>The list is sent in an HTTP header.</summary>
    private const int MaxIds = 32;

    public static byte[] ContextFor(ulong id) => Encoding.ASCII.GetBytes($$"""{"id":{{id}},"quorateReleased":true}""");

    /// <summary>Returns the latest ids after a removal. An unmarked one drops its id, which a restore may have reused.</summary>
    public static ulong[] After(ConfChange removal, IEnumerable<ulong> before) => [.. before.Where(id => id != removal.NodeId)
        .Concat(removal.Context.Span.SequenceEqual(ContextFor(removal.NodeId)) ? [removal.NodeId] : []).TakeLast(MaxIds)];
}
