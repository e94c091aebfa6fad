using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Tests;

public class BackendTests
{
    [Fact]
    public void Reading_from_a_disposed_backend_fails_with_the_ServerStopped_error()
    {
        SimulatedFileSystem files = new SimulatedDisk(1).Mount();
        var backend = Backend.Open(files, "/db");
        var keyspace = new Keyspace(backend, new Lessor(backend, new FakeTimeProvider(), 1));
        backend.Dispose();

        var error = Assert.Throws<EtcdException>(() => keyspace.Range(new RangeRequest { Key = ByteString.CopyFromUtf8("a") }));
        Assert.Equal(EtcdErrors.ServerStopped.Message, error.Message);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(40_000)]
    public void Backend_Put_immediately_rejects_an_empty_or_oversized_key(int length)
    {
        using Backend backend = Backend.Open(new SimulatedDisk(1).Mount(), "/db");
        Assert.Equal(StatusCode.InvalidArgument, Assert.Throws<EtcdException>(() =>
            backend.Put(Buckets.AuthUsers, new byte[length], [1])).Code);
        backend.Put(Buckets.AuthUsers, [.. "a"u8], [1]);
        backend.Commit();
        Assert.Single(backend.ReadAll(Buckets.AuthUsers));
    }

    /// <summary>
    /// The database file is deleted repeatedly, and the next commit recreates it each time. Meanwhile one thread keeps writing
    /// and another keeps reading.
    /// </summary>
    [Fact]
    public async Task Reads_see_the_latest_write_while_a_deleted_database_file_is_recreated()
    {
        const int Files = 6;
        string directory = Directory.CreateTempSubdirectory("quorate-backend-").FullName;
        using var store = new TestStore(LocalFileSystem.Instance, Path.Combine(directory, "db"));
        long written = 0;
        bool isDone = false;
        store.Put("k", "0");
        Task applier = Task.Run(() =>
        {
            while (!Volatile.Read(ref isDone))
            {
                store.Put("k", $"{written + 1}");
                Volatile.Write(ref written, written + 1);
                store.Backend.Freeze();
                Thread.Yield();
            }
        });
        Task reader = Task.Run(() =>
        {
            while (!Volatile.Read(ref isDone))
            {
                long least = Volatile.Read(ref written);
                Assert.InRange(long.Parse(store.Read("k").Kvs.Single().Value.ToStringUtf8(), CultureInfo.InvariantCulture), least,
                    long.MaxValue);
            }
        });
        try
        {
            for (int count = 0; count < Files && !applier.IsCompleted && !reader.IsCompleted; count++)
            {
                File.Delete(store.Backend.Path);
                Assert.True(store.Backend.Recheck());
                store.Backend.CommitFrozen();
            }
        }
        finally
        {
            Volatile.Write(ref isDone, true);
            await Task.WhenAll(applier, reader);
            Directory.Delete(directory, recursive: true);
        }
    }
}
