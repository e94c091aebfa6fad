using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Bolt;

/// <summary>Nodes that exceed the buffers of 256 KiB are written and checked in pieces.</summary>
public sealed class LargeNodeTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("quorate-nodes-");
    private readonly BoltDatabase _database;

    public LargeNodeTests() => _database = BoltDatabase.Open(LocalFileSystem.Instance, $"{_folder}/db",
        new BoltOptions { UnsafeNoSync = true });

    public void Dispose()
    {
        _database.Dispose();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData(256 << 10)]
    [InlineData(512 << 10)]
    public void Values_that_end_near_the_end_of_a_piece_keep_their_bytes_and_the_checksum_of_the_whole_node(int end)
    {
        for (int length = end - 44; length < end - 30; length++)
        {
            byte[] value = new byte[length];
            new Random(length).NextBytes(value);
            Write(value);

            using BoltReadTransaction state = _database.BeginCopy();
            Assert.True(state.Bucket("b"u8)!.TryGet([0], out ReadOnlySpan<byte> read) && read.SequenceEqual(value));

            // A copy checks each node in one piece.
            Assert.Equal(state.Size, state.ReadCopy(0, (int)state.Size).Length);
        }
    }

    [Fact]
    public void A_large_node_is_written_and_checked_without_an_array_of_its_size()
    {
        byte[] value = new byte[8 << 20];
        long before = GC.GetAllocatedBytesForCurrentThread();

        Write(value);
        using BoltReadTransaction state = _database.BeginRead();

        Assert.True(state.Bucket("b"u8)!.TryGet([0], out _));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
    }

    [Fact]
    public void Each_part_of_a_copy_has_only_one_value_of_a_megabyte()
    {
        Write(new byte[1_000_000], count: 5);
        using var copy = new IncrementalCopy(_database);
        using BoltReadTransaction state = _database.BeginRead();

        for (int count = 0; count < 5; count++)
        {
            using var part = new MemoryStream();
            copy.Read(state, part, 512 << 10);
            Assert.Equal(1, part.Length / 1_000_000);
        }
    }

    private void Write(byte[] value, int count = 1)
    {
        using BoltWriteTransaction write = _database.BeginWrite();
        for (byte key = 0; key < count; key++)
        {
            write.Bucket("b"u8).Put([key], value);
        }

        write.Commit();
    }
}
