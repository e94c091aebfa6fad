using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>Read transactions that a client's pace would keep open.</summary>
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

    [Fact]
    public void The_rest_of_a_response_is_copied_after_two_seconds_and_its_pages_are_free()
    {
        SlowReads reads = Reads(memory: Keys * Length * 2);
        using RangeResult result = Range();
        int before = Overwrite();
        using IDisposable sending = result.SendSlowly(reads, () => Assert.Fail("ended"));
        result.Next = 1;

        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(before, Overwrite());
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(before - 1, Overwrite());
        Assert.Equal(TimeSpan.Zero, reads.Oldest);
        Assert.All(result.Rows.Skip(1),
            row => Assert.Contains(new string('v', Length), System.Text.Encoding.UTF8.GetString(row.Span)));
    }

    [Fact]
    public void Nothing_is_copied_while_the_client_is_fast()
    {
        using RangeResult result = Range();
        int before = Overwrite();
        using IDisposable sending = result.SendSlowly(Reads(memory: Keys * Length * 2), () => Assert.Fail("ended"));
        for (int second = 0; second < 3; second++)
        {
            result.Sent += 100_000_000;
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(before, Overwrite());
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(before - 1, Overwrite());
    }

    [Fact]
    public void A_response_too_large_for_memory_is_ended_when_its_client_stands_still()
    {
        SlowReads reads = Reads(memory: 1000);
        using RangeResult result = Range();
        int before = Overwrite(), ended = 0;
        using IDisposable sending = result.SendSlowly(reads, () => ended++);
        for (int second = 0; second < 15; second++)
        {
            // More than a mebibyte in ten seconds.
            result.Sent += 120_000;
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal((0, before), (ended, Overwrite()));
        Assert.Equal([(TimeSpan.FromSeconds(10), false)], _reported);
        Assert.Equal(TimeSpan.FromSeconds(15), reads.Oldest);

        _time.Advance(TimeSpan.FromSeconds(20));
        Assert.Equal((1, before - 1), (ended, Overwrite()));
        Assert.True(_reported.Count == 2 && _reported[1].IsEnded);
        Assert.Empty(result.Rows);
    }

    [Fact]
    public void Copies_share_one_budget_and_give_it_back()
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
    /// Commits a change, after which only read transactions that somebody holds are those of older states; their number and the
    /// current one.
    /// </summary>
    private int Overwrite()
    {
        _store.Put("other", "x");
        _store.Backend.Commit();
        return _store.Backend.OpenReads;
    }
}
