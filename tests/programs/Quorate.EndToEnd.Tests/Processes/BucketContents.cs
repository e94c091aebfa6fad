using Grpc.Core;
using Quorate.Protocol;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>The contents of a member's database buckets, read from a snapshot.</summary>
public sealed class BucketContents
{
    private readonly Dictionary<string, Dictionary<string, string>> _buckets = [];

    /// <summary>The keys and values of a bucket, in hexadecimal.</summary>
    public Dictionary<string, string> this[byte[] bucket] => _buckets[Convert.ToHexString(bucket)];

    /// <summary>The index of the last log entry that the database includes.</summary>
    public string Index => this[Buckets.Meta][Convert.ToHexString(MetaKeys.ConsistentIndex)];

    /// <summary>The revisions of the last scheduled and the last finished compaction.</summary>
    public (string? Scheduled, string? Finished) Compactions => (
        this[Buckets.Meta].GetValueOrDefault(Convert.ToHexString("scheduledCompactRev"u8)),
        this[Buckets.Meta].GetValueOrDefault(Convert.ToHexString("finishedCompactRev"u8)));

    public static async Task<BucketContents> OfAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        string path = Path.GetTempFileName();
        try
        {
            await using (FileStream file = File.Create(path))
            {
                using AsyncServerStreamingCall<SnapshotResponse> stream =
                    connection.Maintenance.Snapshot(new SnapshotRequest(), deadline: Connection.Within(60));
                await foreach (SnapshotResponse part in stream.ResponseStream.ReadAllAsync())
                {
                    part.Blob.WriteTo(file);
                }
            }

            return Read(path);
        }
        finally
        {
            File.Delete(path);
        }
    }

    private static BucketContents Read(string path)
    {
        var contents = new BucketContents();
        using BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, path, new BoltOptions { ReadOnly = true });
        using BoltReadTransaction transaction = database.BeginRead();
        foreach (byte[] name in transaction.BucketNames())
        {
            var pairs = new Dictionary<string, string>();
            BoltCursor cursor = transaction.Bucket(name)!.Cursor();
            for (bool more = cursor.First(); more; more = cursor.Next())
            {
                pairs[Convert.ToHexString(cursor.Key)] = Convert.ToHexString(cursor.Value);
            }

            contents._buckets[Convert.ToHexString(name)] = pairs;
        }

        return contents;
    }
}
