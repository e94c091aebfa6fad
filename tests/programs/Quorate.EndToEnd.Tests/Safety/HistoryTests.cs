using Quorate.Simulation.Histories;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>Tests the linearizability checker itself: it must accept valid histories and reject invalid ones.</summary>
public sealed class HistoryTests
{
    [Fact]
    public void The_linearizability_checker_allows_concurrent_operations_to_take_effect_in_any_order()
    {
        Assert.Empty(Linearizability.Check([Put("a", 0, 10, 2), Put("b", 0, 10, 3), Read("b", 5, 15), Read("b", 11, 12)],
            Store("a", "b")));
        Assert.Empty(Linearizability.Check([Put("b", 0, 10, 3), Put("a", 0, 10, 2), Read("a", 1, 2), Read("b", 3, 4)],
            Store("a", "b")));
    }

    [Fact]
    public void The_linearizability_checker_detects_stale_reads_and_lost_writes_and_reappearing_values()
    {
        Assert.Single(Linearizability.Check([Put("a", 0, 1, 2), Put("b", 2, 3, 3), Read("a", 4, 5)], Store("a", "b")));
        Assert.Single(Linearizability.Check([Put("a", 0, 1, 2), Read(null, 2, 3)], Store("a")));
        Assert.Single(Linearizability.Check([Put("a", 0, 10, 2), Put("b", 0, 10, 3), Read("a", 1, 2), Read("b", 3, 4),
            Read("a", 5, 6)], Store("a", "b")));
    }

    [Fact]
    public void The_linearizability_checker_allows_an_unanswered_write_to_take_effect_later_or_never()
    {
        Operation open = Put("a", 0, null, 0);
        Assert.Empty(Linearizability.Check([open, Read(null, 1, 2), Read("a", 50, 51)], Store("a")));
        Assert.Empty(Linearizability.Check([open, Read(null, 1, 2), Read(null, 50, 51)], []));
        Assert.Single(Linearizability.Check([open, Read("a", 1, 2), Read(null, 3, 4)], Store("a")));
    }

    [Fact]
    public void The_linearizability_checker_handles_ten_thousand_operations_of_eight_clients_on_one_key()
    {
        var random = new Random(1);
        var operations = new List<Operation>();
        var store = new List<StoredChange>();
        var free = new int[8];
        string? value = null;
        for (int now = 1; operations.Count < 10_000; now += 2)
        {
            // Each operation takes effect at the time "now", which lies between its request and its response.
            int client = random.Next(free.Length), begun = Math.Max(free[client], now - random.Next(12)),
                ended = now + random.Next(1, 12);
            if (begun >= now)
            {
                continue;
            }

            free[client] = ended + 1;
            if (random.Next(2) == 0)
            {
                value = $"v{now}";
                store.Add(new StoredChange(store.Count + 2, "k", value));
                operations.Add(Put(value, begun, ended, store.Count + 1));
            }
            else
            {
                operations.Add(Read(value, begun, ended));
            }
        }

        Assert.Empty(Linearizability.Check(operations, store));
        operations.Add(Read("v1", 1_000_000, 1_000_001));
        Assert.Single(Linearizability.Check(operations, store));
    }

    private static StoredChange[] Store(params string[] values) =>
        [.. values.Select((value, index) => new StoredChange(index + 2, "k", value))];

    private static Operation Put(string value, int begun, int? answered, long revision) => new()
    {
        Client = 1,
        Kind = OperationKind.Put,
        Key = "k",
        Value = value,
        Begun = TimeSpan.FromSeconds(begun),
        Answered = answered is { } time ? TimeSpan.FromSeconds(time) : null,
        Revision = revision,
    };

    private static Operation Read(string? value, int begun, int answered) => new()
    {
        Client = 2,
        Kind = OperationKind.Read,
        Key = "k",
        Value = value,
        Begun = TimeSpan.FromSeconds(begun),
        Answered = TimeSpan.FromSeconds(answered),
    };
}
