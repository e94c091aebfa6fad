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
