using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Writes filler keys. They make the database large, and add so many Raft entries that a member that missed the writes needs a
/// snapshot.
/// </summary>
public static class Ballast
{
    /// <summary>Server flags with which a leader retains fewer Raft log entries than <see cref="WriteAsync"/> writes.</summary>
    public static readonly string[] Flags = ["--snapshot-catchup-entries=10", "--snapshot-count=1000"];

    private const int Keys = 250;

    public static async Task WriteAsync(ClusterMember member, int megabytes)
    {
        using var connection = new Connection(member);
        var value = new byte[megabytes * 1_000_000 / Keys];
        for (int key = 0; key < Keys; key++)
        {
            new Random(key).NextBytes(value);
            var put = new PutRequest { Key = ByteString.CopyFromUtf8($"ballast/{key}"), Value = ByteString.CopyFrom(value) };
            await RetriedCall.AnswerAsync(deadline => connection.Kv.PutAsync(put, deadline: deadline));
        }
    }
}
