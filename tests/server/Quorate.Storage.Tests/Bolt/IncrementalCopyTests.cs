using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Bolt;

public sealed class IncrementalCopyTests
{
    private static readonly BoltOptions s_options = new() { InitialMapSize = 1 << 28, GrowthStep = 1 << 16, UnsafeNoSync = true };

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 20)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task An_incremental_database_copy_equals_its_source_despite_concurrent_commits_and_lost_chunks(int seed)
    {
        using var directory = new TemporaryDirectory();
        using BoltDatabase source = BoltDatabase.Open(LocalFileSystem.Instance, directory["source"], s_options);
        using IFile target = LocalFileSystem.Instance.Open(directory["target"], OpenMode.CreateNew);
        var random = new Random(seed);
        var shrinker = new BoltShrinker(source);
        Change(source, random, 1000);
        using var copy = new IncrementalCopy(source);
        for (int step = 0; step < 100; step++)
        {
            Change(source, random, random.Next(8));
            _ = random.Next(4) == 0 && shrinker.Step(16);
            using BoltReadTransaction state = source.BeginRead();
            Change(source, random, random.Next(3));
            using var part = new MemoryStream();
            copy.Read(state, part, random.Next(1, 300_000));

            // Pick what happens to this chunk of the copy: it is lost (0), stored by the receiver but never confirmed (1),
            // confirmed now (2, 3), or confirmed later (4, 5).
            int fate = random.Next(6);
            await StoreAsync(fate == 0 ? [] : part.ToArray(), target);
            if (fate < 2)
            {
                copy.Rewind();
            }
            else if (fate < 4)
            {
                copy.Confirm();
            }
        }

        using BoltReadTransaction last = source.BeginRead();
        Change(source, random, 50);
        using var rest = new MemoryStream();
        Assert.False(copy.Read(last, rest, int.MaxValue));
        Assert.InRange(rest.Length, 0, last.Size * 3 / 4);
        IncrementalCopy.ReadMeta(last, rest);
        await StoreAsync(rest.ToArray(), target);
        target.SetLength(last.Size);

        using var opened = BoltDatabase.Open(LocalFileSystem.Instance, directory["target"], s_options with { ReadOnly = true });
        using BoltReadTransaction copied = opened.BeginRead();
        Assert.Equal(Contents(last), Contents(copied));
    }

    [Theory]
    [InlineData("00000000", typeof(EndOfStreamException))]
    [InlineData("000000000000000000000002ff", typeof(EndOfStreamException))]
    [InlineData("ffffffffffffffff00000001ff", typeof(FormatException))]
    [InlineData("7fffffffffffffff00000001ff", typeof(FormatException))]
    [InlineData("0000000000000000ffffffffff", typeof(FormatException))]
    public async Task The_receiver_of_an_incremental_database_copy_rejects_malformed_data(string records, Type error)
    {
        using var directory = new TemporaryDirectory();
        using IFile target = LocalFileSystem.Instance.Open(directory["target"], OpenMode.CreateNew);
        await Assert.ThrowsAsync(error, () => StoreAsync(Convert.FromHexString(records), target));
        Assert.Equal(0, target.Length);
    }

    private static Task StoreAsync(byte[] records, IFile target) =>
        IncrementalCopy.StoreAsync(new MemoryStream(records), target, 1 << 30, CancellationToken.None);

    private static void Change(BoltDatabase database, Random random, int changes)
    {
        using BoltWriteTransaction transaction = database.BeginWrite();
        for (; changes > 0; changes--)
        {
            BoltWriteBucket bucket = transaction.Bucket([(byte)random.Next(3)]);
            byte[] key = [(byte)random.Next(256)], value = new byte[random.Next(3) == 0 ? random.Next(30_000) : random.Next(300)];
            random.NextBytes(value);
            bucket.Put(key, value);
            if (random.Next(3) == 0)
            {
                bucket.Delete(key);
            }
        }

        transaction.Commit();
    }

    private static List<string> Contents(BoltReadTransaction state)
    {
        List<string> pairs = [];
        foreach (byte[] name in state.BucketNames())
        {
            BoltCursor cursor = state.Bucket(name)!.Cursor();
            for (bool more = cursor.First(); more; more = cursor.Next())
            {
                pairs.Add($"{name[0]} {cursor.Key[0]} {Crc32C.Update(0, cursor.Value)}");
            }
        }

        return pairs;
    }
}
