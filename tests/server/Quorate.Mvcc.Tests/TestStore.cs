using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Tests;

/// <summary>A database with its keyspace, leases and watchers.</summary>
internal sealed class TestStore : IDisposable
{
    private readonly IFileSystem _files;

    /// <param name="storedIndex">
    /// The path prefix of the files in which the in-memory key index is saved for the next start; null to not save the index.
    /// </param>
    public TestStore(IFileSystem files, string path, string? storedIndex = null, HeapPlan? heap = null)
    {
        _files = files;
        Backend = Backend.Open(files, path, new BoltOptions { GrowthStep = 1 << 16 }, storedIndex);
        Leases = new Lessor(Backend, new FakeTimeProvider(), 1);
        Keyspace = new Keyspace(Backend, Leases, heap ?? new HeapPlan());
        Watches = new WatchHub(Keyspace);
    }

    public Backend Backend { get; }

    public Lessor Leases { get; }

    public Keyspace Keyspace { get; }

    public WatchHub Watches { get; }

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public PutResponse Put(string key, string value, long lease = 0) =>
        Keyspace.Put(new PutRequest { Key = Bytes(key), Value = Bytes(value), Lease = lease });

    public void Compact(long revision)
    {
        Keyspace.Compact(revision);
        while (Keyspace.IsCompacting)
        {
            Keyspace.CompactStep(100);
        }
    }

    /// <summary>Raises the revision and compacts all earlier ones, as a recovery and the start after it do.</summary>
    public void JumpTo(long revision)
    {
        Backend.PutRow(revision, 0, isTombstone: false, []);
        Backend.Put(Buckets.Meta, MetaKeys.ScheduledCompaction, RevisionKey.Encode(revision, 0, false));
        Backend.Commit();
        Keyspace.Reload();
        while (Keyspace.IsCompacting)
        {
            Keyspace.CompactStep(1000);
        }
    }

    public RangeResponse Read(string key, string end = "", long revision = 0, long limit = 0)
    {
        var request = new RangeRequest { Key = Bytes(key), RangeEnd = Bytes(end), Revision = revision, Limit = limit };
        using RangeResult result = Keyspace.Range(request);
        return result.ToResponse();
    }

    /// <summary>Commits, and copies the database as a leader does when it sends a snapshot.</summary>
    public void CopyTo(string path)
    {
        Backend.SetConsistentIndex((ulong)Keyspace.Revision, 1);
        Backend.Commit();
        using BoltReadTransaction source = Backend.BeginCopy();
        using IFile target = _files.Open(path, OpenMode.Create);
        target.SetLength(0);
        long length = 0;
        source.CopyTo(part =>
        {
            target.Write(length, part);
            length += part.Length;
        });
        target.Sync();
    }

    /// <summary>Reads the previous pairs of events as a watch response does; null for an event that has none.</summary>
    public byte[]?[] PreviousOf(IReadOnlyList<WatchEvent> events)
    {
        using var pairs = new PreviousValueReader(Keyspace, firstRevision: 0);
        using Lock.Scope step = pairs.Enter();
        return [.. events.Select(change => pairs.Of(change) is { IsEmpty: false } pair ? pair.ToArray() : null)];
    }

    public void Dispose() => Backend.Dispose();
}
