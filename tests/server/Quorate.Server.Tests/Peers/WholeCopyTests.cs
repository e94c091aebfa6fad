using Microsoft.Extensions.Time.Testing;
using Quorate.Server.Peers;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Server.Tests.Peers;

/// <summary>
/// Tests sending the whole database file to a slow receiver. The transfer keeps a read transaction open, so writes make the
/// sender's file grow. If the file grows too much, the transfer is aborted.
/// </summary>
public sealed class WholeCopyTests : IDisposable
{
    private const int Values = 300;
    private const int Capacity = 60 << 20;

    private static readonly byte[] s_bucket = [.. "bucket"u8];

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-copy-").FullName;
    private readonly FakeTimeProvider _time = new();
    private readonly BoltDatabase _database;

    public WholeCopyTests()
    {
        _database = BoltDatabase.Open(LocalFileSystem.Instance, Path.Combine(_directory, "db"),
            new BoltOptions { InitialMapSize = 64 * 1024 * 1024 });
        Write(0);
    }

    /// <summary>The sender must not create a temporary file.</summary>
    [Fact]
    public async Task A_slow_receiver_gets_a_consistent_copy_of_the_database_despite_concurrent_writes()
    {
        using var expected = new MemoryStream();
        using (BoltReadTransaction whole = _database.BeginRead())
        {
            whole.CopyTo(part => expected.Write(part));
        }

        using var received = new MemoryStream();
        using WholeCopy copy = BeginCopy();
        byte round = 0;
        await copy.WriteToAsync((part, _) =>
        {
            Assert.Equal(["db"], Directory.GetFiles(_directory).Select(Path.GetFileName));
            received.Write(part);
            _time.Advance(TimeSpan.FromSeconds(20));
            Write(++round);
            return Task.CompletedTask;
        }, CancellationToken.None);
        Assert.Equal(expected.ToArray(), received.ToArray());
    }

    /// <summary>Also checks that retrying the transfer does not make the sender's database file grow further.</summary>
    [Fact]
    public async Task A_database_transfer_is_aborted_if_the_senders_database_file_grows_too_much()
    {
        long size = _database.Size;
        for (int attempt = 0; attempt < 4; attempt++)
        {
            using (WholeCopy copy = BeginCopy())
            {
                IOException error = await Assert.ThrowsAsync<IOException>(() => copy.WriteToAsync((_, _) =>
                {
                    for (byte round = 0; round < 4; round++)
                    {
                        Write(round);
                    }

                    return Task.CompletedTask;
                }, CancellationToken.None));
                Assert.Contains("half of what the quota and the disk leave", error.Message);
            }

            // This extra commit frees the database pages that the previous commit made obsolete, so that the writes during the
            // next transfer can reuse them.
            Write(0);
            Assert.InRange(_database.Size, Capacity / 2, (Capacity / 2) + (6 * size));
        }
    }

    [Fact]
    public async Task Sending_the_database_is_aborted_when_the_receiver_reads_nothing_for_30_seconds()
    {
        using WholeCopy copy = BeginCopy();
        Task writing = Task.CompletedTask;
        Task copying = copy.WriteToAsync((_, cancellation) =>
            writing = Task.Delay(Timeout.Infinite, cancellation), CancellationToken.None);
        _time.Advance(WholeCopy.Patience);
        Assert.Contains("has taken nothing for 30 s", (await Assert.ThrowsAsync<IOException>(() => copying)).Message);
        Assert.True(writing.IsCanceled);
    }

    public void Dispose()
    {
        _database.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private WholeCopy BeginCopy() => new(_database.BeginRead(), () => _database.SizeInUse, Capacity, _time);

    private void Write(byte round)
    {
        using BoltWriteTransaction write = _database.BeginWrite();
        BoltWriteBucket bucket = write.Bucket(s_bucket);
        for (int number = 0; number < Values; number++)
        {
            bucket.Put(BitConverter.GetBytes(number), [.. Enumerable.Repeat(round, 10_000)]);
        }

        write.Commit();
    }
}
