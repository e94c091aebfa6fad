using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;

namespace Quorate.Storage.Tests.Bolt;

/// <summary>Tests which pages the database reuses while readers of older states are open.</summary>
public sealed class OldReaderTests : IDisposable
{
    private const int Keys = 40;

    private readonly BoltDatabase _database = BoltDatabase.Open(new SimulatedDisk(1).Mount(), "/db",
        new BoltOptions { InitialMapSize = 1 << 25, GrowthStep = 1 << 16, ChecksAllInvariants = true });

    public void Dispose() => _database.Dispose();

    [Fact]
    public void A_reader_keeps_only_the_pages_of_its_own_state_however_much_is_written()
    {
        var random = new Random(1);
        Write(random, Keys);
        long size = _database.Size;
        using BoltReadTransaction reader = _database.BeginRead();
        for (int round = 0; round < 50; round++)
        {
            Write(random, Keys);
        }

        Assert.InRange(_database.Size, size, 5 * size);
        Assert.InRange(_database.HeldSize, size * 3 / 4, size);
        reader.Dispose();
        Assert.Equal(0, _database.HeldSize);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Readers_that_end_in_any_order_see_their_states_unchanged(int seed)
    {
        var random = new Random(seed);
        var shrinker = new BoltShrinker(_database);
        var readers = new List<(BoltReadTransaction Reader, byte[] Copy)>();
        for (int round = 0; round < 300 || readers.Count > 0; round++)
        {
            Write(random, random.Next(1, Keys / 2));
            shrinker.Step(random.Next(1, 8));
            if (round < 300 && random.Next(4) == 0)
            {
                BoltReadTransaction reader = _database.BeginCopy();
                readers.Add((reader, reader.ReadCopy(0, (int)reader.Size)));
            }

            if (random.Next(20) is int index && index < readers.Count)
            {
                using BoltReadTransaction reader = readers[index].Reader;
                Assert.True(reader.ReadCopy(0, (int)reader.Size).AsSpan().SequenceEqual(readers[index].Copy));
                readers.RemoveAt(index);
            }
        }

        using BoltReadTransaction newest = _database.BeginRead();
        Assert.Empty(BoltCheck.Run(newest));
        Assert.Equal(0, _database.HeldSize);
    }

    private void Write(Random random, int count)
    {
        using BoltWriteTransaction transaction = _database.BeginWrite();
        foreach (int key in Enumerable.Range(random.Next(Keys - count + 1), count))
        {
            byte[] value = new byte[random.Next(6000)];
            random.NextBytes(value);
            transaction.Bucket("key"u8).Put([(byte)key], value);
        }

        transaction.Commit();
    }
}
