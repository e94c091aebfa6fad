using Quorate.Fuzzing.Engine;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Fuzzing.Targets;

/// <summary>Fuzzes the parser of .snap files and of the membership data in them.</summary>
internal sealed class SnapshotFileTarget : Target
{
    private const string Path = "snap/0000000000000003-0000000000000038.snap";
    private const string Json = """
        {"Root":{"Path":"/","Children":{"0":{"Path":"/0","Children":{"members":{"Path":"/0/members","Children":{"8e9e05c52164694d":
        {"Path":"/0/members/8e9e05c52164694d","Children":{"raftAttributes":{"Path":"/0/members/8e9e05c52164694d/raftAttributes",
        "Value":"{\"peerURLs\": [\"http://127.0.0.1:21320\"]}"},"attributes":{"Path":"/0/members/8e9e05c52164694d/attributes",
        "Value":"{\"name\": \"default\"}"}}}}},"version":{"Path":"/0/version","Value":"3.5.0"}}},"1":{"Path":"/1","Children":{}}}}}
        """;

    private readonly MemoryFiles _files = new();

    public override string Name => "snap";

    public override IReadOnlyList<byte[]> Words { get; } =
        [.. new[] { "{", "}", "\"Children\":", "null", "\"Value\":\"", "\\\"", "removed_members",
            "\"isLearner\":true" }.Select(System.Text.Encoding.UTF8.GetBytes)];

    public override IEnumerable<byte[]> Samples()
    {
        var snapshots = new SnapshotFiles(_files, "snap");
        foreach (string json in (string[])[Json, "{}", ""])
        {
            _files.Clear();
            snapshots.Save(new Snapshot(new SnapshotMetadata(0x38, 3, new ConfState { Voters = [1, 2], Learners = [3] }),
                System.Text.Encoding.UTF8.GetBytes(json)));
            yield return _files.ReadAll(Path);
        }
    }

    public override string Run(byte[] input)
    {
        _files.Reset(Path, input);
        try
        {
            Snapshot snapshot = new SnapshotFiles(_files, "snap").Load(Path);
            V2Membership membership = V2Membership.Parse(snapshot.Data);
            return $"{membership.Members.Count} {membership.Removed.Count} {membership.Version is null} "
                + $"{snapshot.Metadata.ConfState.Voters.Count}";
        }
        catch (Exception error) when (error is StorageException or FormatException)
        {
            return error.Message;
        }
    }

    public override void Repair(byte[] input)
    {
        // In the sample .snap files, protobuf field 1 is a checksum of five bytes. Field 2 (tag 0x12) holds the snapshot, and
        // extends to the end of the file.
        int at = Array.IndexOf(input, (byte)0x12);
        if (at != 6 || input.Length < 16)
        {
            return;
        }

        int data = 7;
        while (data < input.Length && input[data] >= 0x80)
        {
            data++;
        }

        uint checksum = Crc32C.Update(0, input.AsSpan(Math.Min(data + 1, input.Length)));
        int length = input.Length - data - 1;
        for (int i = 7; i <= data && i < input.Length; i++, length >>= 7)
        {
            input[i] = (byte)((length & 0x7f) | (i < data ? 0x80 : 0));
        }

        for (int i = 1; i < 6; i++, checksum >>= 7)
        {
            input[i] = (byte)((checksum & 0x7f) | (i < 5 ? 0x80u : 0));
        }
    }
}
