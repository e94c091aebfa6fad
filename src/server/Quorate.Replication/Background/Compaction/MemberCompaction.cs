using Quorate.Diagnostics.Logging;
using Quorate.Protocol;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Background.Compaction;

/// <summary>Proposes automatic compactions through a member's log. The requests name no authenticated user.</summary>
internal sealed class MemberCompaction(Member member) : ICompactionTarget
{
    public long Revision => member.Keyspace.Revision;

    public bool IsPaused => !member.IsLeader;

    public async Task CompactAsync(long revision, CancellationToken cancellation) => await member
        .ProposeAsync(new InternalRaftRequest { Compaction = new CompactionRequest { Revision = revision } }, cancellation)
            .ConfigureAwait(false);

    public void Log(LogLevel level, string message, params (string Key, object? Value)[] fields) =>
        member.Options.Log?.Invoke(level, message, fields);
}
