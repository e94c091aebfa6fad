using Microsoft.Extensions.Time.Testing;

namespace Quorate.Fairness.Tests;

/// <summary>The budget has 200 bytes, so tickets get 100, and those of one connection 80.</summary>
public sealed class AdmissionQueueTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Accounts _accounts;
    private long _limit = 200;

    public AdmissionQueueTests() => _accounts = new Accounts(FairScheduler.Shared, new MemoryBudget(() => _limit, _time));

    [Fact]
    public void A_small_call_overtakes_a_burst_of_its_connection_and_another_connection_of_the_user_does_not_wait()
    {
        AdmissionTicket[] tickets = Take(40, 40, 40, 40, 40, 5);
        Assert.Equal("+++---", Granted(tickets));
        Assert.Equal("+", Granted(Connect().TakeTicket(10)));

        tickets[0].Dispose();

        Assert.Equal("+++--+", Granted(tickets));
    }

    [Theory]
    [InlineData(999, true)]
    [InlineData(999, false)]
    [InlineData(600, true)]
    [InlineData(600, false)]
    public void Callers_whose_calls_are_a_little_smaller_get_no_more_turns(int smaller, bool shareConnection)
    {
        _limit = 20_000;
        ConnectionCallMemory shared = Connect();
        ConnectionCallMemory[] clients = [.. Enumerable.Range(0, 30).Select(_ => shareConnection ? shared : Connect())];
        List<(int Caller, AdmissionTicket Ticket)> open = [.. Enumerable.Range(0, clients.Length).Select(Call)];
        var random = new Random(1);
        int largeTurns = 0;

        for (int turn = 0; turn < 3000; turn++)
        {
            (int caller, AdmissionTicket ended) =
                random.GetItems(open.Where(call => call.Ticket.Granted.IsCompleted).ToArray(), 1)[0];
            open.Remove((caller, ended));
            ended.Dispose();
            open.Add(Call(caller));
            largeTurns += caller % 2;
        }

        Assert.InRange(largeTurns, 1400, 1600);

        (int, AdmissionTicket) Call(int caller) => (caller, clients[caller].TakeTicket(caller % 2 == 1 ? 1000 : smaller));
    }

    [Fact]
    public void A_call_waits_for_one_turn_of_another_client_and_not_for_its_backlog()
    {
        AdmissionTicket[] flood = Take([.. Enumerable.Repeat(60L, 20)]);
        AdmissionTicket modest = Connect().TakeTicket(61);

        flood[0].Dispose();
        flood[2].Dispose();

        Assert.Equal("+-", Granted(modest, flood[3]));
    }

    [Fact]
    public void Calls_that_never_fit_run_one_at_a_time_in_the_order_of_arrival()
    {
        AdmissionTicket[] tickets = Take(500, 900, 300);
        Assert.Equal("+--", Granted(tickets));

        tickets[0].Dispose();

        Assert.Equal("++-", Granted(tickets));
    }

    [Fact]
    public void A_ticket_lapses_only_without_progress()
    {
        AdmissionTicket[] tickets = Take(80, 80, 80, 80, 80);
        _time.Advance(MemoryBudget.StallTime / 2);
        tickets[0].Room.Touch();

        _time.Advance(MemoryBudget.StallTime / 2);
        Assert.Equal("+++--", Granted(tickets));
        _time.Advance(MemoryBudget.StallTime / 2);
        Assert.Equal("++++-", Granted(tickets));
    }

    [Fact]
    public void A_higher_limit_admits_the_calls_that_wait()
    {
        AdmissionTicket[] tickets = Take(80, 80, 80, 80);

        _limit = 400;
        _time.Advance(TimeSpan.FromSeconds(1));

        Assert.Equal("+++-", Granted(tickets));
    }

    [Fact]
    public void Whatever_ends_or_is_cancelled_one_call_keeps_running_and_nothing_leaks()
    {
        var random = new Random(1);
        ConnectionCallMemory[] clients = [Connect(), Connect(), Connect(), Connect()];
        List<AdmissionTicket> open = [];
        for (int step = 0; step < 5000 || open.Count > 0; step++)
        {
            if (open.Count == 0 || (step < 5000 && random.Next(2) == 0))
            {
                open.Add(clients[random.Next(4)].TakeTicket(random.Next(1, 120)));
                continue;
            }

            AdmissionTicket ended = open[random.Next(open.Count)];
            open.Remove(ended);
            ended.Dispose();
            Assert.Equal(open.Count > 0, open.Any(ticket => ticket.Granted.IsCompleted));
            Assert.InRange(open.Where(ticket => ticket.Granted.IsCompleted).Sum(ticket => ticket.Bytes), 0, 100 + 120);
        }

        Assert.Equal((0, 0), (_accounts.Budget.Admission.Pool.Used, _accounts.Budget.Admission.Waiting));
    }

    private static string Granted(params AdmissionTicket[] tickets) =>
        string.Concat(tickets.Select(ticket => ticket.Granted.IsCompleted ? '+' : '-'));

    private AdmissionTicket[] Take(params long[] sizes) => [.. sizes.Select(Connect().TakeTicket)];

    private ConnectionCallMemory Connect() => _accounts.Of("a").StartCharges();
}
