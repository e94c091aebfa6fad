using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>Tests that a slow client cannot keep a read transaction open for long.</summary>
public sealed class SlowReadTests : IDisposable
{
    private const int Keys = 100;
    private const int Length = 10_000;

    private readonly FakeTimeProvider _time = new();
    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");
    private readonly List<(TimeSpan Age, bool IsEnded)> _reported = [];

    public SlowReadTests()
    {
        for (int key = 0; key < Keys; key++)
        {
            _store.Put($"k{key:d2}", new string('v', Length));
        }

        _store.Backend.Commit();
    }

    public void Dispose() => _store.Dispose();

    /// <summary>Once the response is copied out of the database file, the server can end the read transaction.</summary>
    [Fact]
    public void A_range_response_is_copied_to_memory_when_its_client_stops_reading_for_two_seconds()
    {
        SlowReads reads = Reads(memory: Keys * Length * 2);
        using RangeResult result = Range();
        int before = CommitAndCountReads();
        using IDisposable sending = result.SendSlowly(reads, () => Assert.Fail("ended"));
        result.Next = 1;

        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(before, CommitAndCountReads());
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(before - 1, CommitAndCountReads());
        Assert.Equal(TimeSpan.Zero, reads.Oldest);
        Assert.All(result.Rows.Skip(1),
            row => Assert.Contains(new string('v', Length), System.Text.Encoding.UTF8.GetString(row.Span)));
    }

    [Fact]
    public void A_range_response_keeps_its_read_transaction_open_while_the_client_reads_fast()
    {
        using RangeResult result = Range();
        int before = CommitAndCountReads();
        using IDisposable sending = result.SendSlowly(Reads(memory: Keys * Length * 2), () => Assert.Fail("ended"));
        for (int second = 0; second < 3; second++)
        {
            result.Sent += 100_000_000;
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(before, CommitAndCountReads());
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(before - 1, CommitAndCountReads());
    }

    [Fact]
    public void A_range_response_too_large_to_copy_to_memory_is_aborted_when_its_client_stops_reading()
    {
        SlowReads reads = Reads(memory: 1000);
        using RangeResult result = Range();
        int before = CommitAndCountReads(), ended = 0;
        using IDisposable sending = result.SendSlowly(reads, () => ended++);
        for (int second = 0; second < 15; second++)
        {
            // A response is aborted if its client reads less than 1 MiB in ten seconds. This client is just fast enough.
            result.Sent += 120_000;
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal((0, before), (ended, CommitAndCountReads()));
        Assert.Equal([(TimeSpan.FromSeconds(10), false)], _reported);
        Assert.Equal(TimeSpan.FromSeconds(15), reads.Oldest);

        _time.Advance(TimeSpan.FromSeconds(20));
        Assert.Equal((1, before - 1), (ended, CommitAndCountReads()));
        Assert.True(_reported.Count == 2 && _reported[1].IsEnded);
        Assert.Empty(result.Rows);
    }

    /// <summary>Once a response has been sent, its buffer memory becomes available to the next response.</summary>
    [Fact]
    public void Range_responses_buffered_for_slow_clients_share_one_memory_budget()
    {
        SlowReads reads = Reads(memory: Keys * Length * 3 / 2);
        using RangeResult first = Range(), second = Range();
        using IDisposable sendingSecond = second.SendSlowly(reads, () => Assert.Fail("ended"));
        using (first.SendSlowly(reads, () => Assert.Fail("ended")))
        {
            _time.Advance(TimeSpan.FromSeconds(3));
            Assert.Equal(TimeSpan.FromSeconds(3), reads.Oldest);
        }

        if (reads.Oldest > TimeSpan.Zero)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(TimeSpan.Zero, reads.Oldest);
    }

    private SlowReads Reads(long memory)
    {
        var reads = new SlowReads(_time, memory);
        reads.Reported += (age, isEnded) => _reported.Add((age, isEnded));
        return reads;
    }

    private RangeResult Range() =>
        _store.Keyspace.Range(new RangeRequest { Key = TestStore.Bytes("k"), RangeEnd = TestStore.Bytes("l") });

    /// <summary>
    /// Commits a change and returns the number of open read transactions: one for the current state, and one for each older state
    /// that a reader still holds.
    /// </summary>
    private int CommitAndCountReads()
    {
        _store.Put("other", "x");
        _store.Backend.Commit();
        return _store.Backend.OpenReads;
    }
}
