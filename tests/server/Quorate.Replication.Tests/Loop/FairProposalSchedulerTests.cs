using Quorate.Fairness;
using Quorate.Replication.Loop;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Tests.Loop;

/// <summary>The log is always busy here. Each step applies one window of proposals, and lets a tick pass.</summary>
public sealed class FairProposalSchedulerTests
{
    private const int Quantum = 256 * 1024;

    private readonly Accounts _accounts = new();
    private readonly FairProposalScheduler _scheduler =
        new(new VirtualCluster("a")[0].Options(joins: false), mayPropose: _ => true) { Room = ProposalWindow.MinSize };

    /// <summary>For each waiting proposal, how many proposals had been taken when it arrived.</summary>
    private readonly Dictionary<PendingProposal, int> _waiting = [];
    private readonly Dictionary<Account, int> _sizes = [];
    private int _taken;

    /// <summary>Each caller of the crowd puts 200 kB, pauses for some steps, and may come back as a new caller.</summary>
    [Theory]
    [InlineData(500, 40, false)]
    [InlineData(500, 40, true)]
    [InlineData(50_000, 1, false)]
    [InlineData(50_000, 1, true)]
    [InlineData(1_000_000, 1, false)]
    [InlineData(1_000_000, 1, true)]
    public void A_proposal_waits_for_a_bounded_number_of_rounds_while_callers_come_and_go(int size, int width, bool reconnects)
    {
        const int Crowd = 200;
        var random = new Random(1);
        Account steady = _accounts.Create();
        List<(Account Caller, int Step)> pausing = [.. Enumerable.Range(0, Crowd).Select(_ => (_accounts.Create(), 0))];
        (int longest, int served) = (0, 0);
        for (int step = 0; step < 3000; step++)
        {
            pausing.Where(each => each.Step == step).ToList().ForEach(each => Add(each.Caller, 200_000));
            pausing.RemoveAll(each => each.Step == step);
            for (int count = _waiting.Keys.Count(each => each.Call!.Account == steady); count < width; count++)
            {
                Add(steady, size);
            }

            foreach ((Account caller, int overtakers) in Step())
            {
                if (caller == steady)
                {
                    (longest, served) = (Math.Max(longest, overtakers), served + 1);
                }
                else
                {
                    pausing.Add((reconnects ? _accounts.Create() : caller, step + random.Next(2, 20)));
                }
            }
        }

        Assert.InRange(longest, 1, 2 * (Crowd + width));
        Assert.InRange(_waiting.Values.Max(arrival => _taken - arrival), 1, 2 * (Crowd + width));
        Assert.InRange(served, 5, int.MaxValue);
    }

    /// <summary>In order of arrival, a put would wait for the other 119.</summary>
    [Fact]
    public void No_proposal_waits_more_than_twice_as_long_as_in_order_of_arrival()
    {
        foreach (int width in (int[])[100, .. Enumerable.Repeat(2, 10)])
        {
            Account caller = _accounts.Create();
            Enumerable.Range(0, width).ToList().ForEach(_ => Add(caller, 100_000));
        }

        int longest = 0;
        for (int step = 0; step < 2000; step++)
        {
            foreach ((Account caller, int overtakers) in Step())
            {
                longest = Math.Max(longest, overtakers);
                Add(caller, 100_000);
            }
        }

        Assert.InRange(longest, 119, 2 * 120);
    }

    [Fact]
    public void The_oldest_proposals_and_the_turns_both_keep_a_share_beside_callers_that_bypass_the_window()
    {
        Account old = _accounts.Create();
        Enumerable.Range(0, 1000).ToList().ForEach(_ => Add(old, 100_000));
        foreach (int size in (int[])[.. Enumerable.Repeat(25_000, 10), .. Enumerable.Repeat(100_000, 10)])
        {
            Add(_accounts.Create(), size);
        }

        (double all, double ofOld, double ofTurns) = (0, 0, 0);
        for (int step = 0; step < 200; step++)
        {
            foreach ((Account caller, int size) in Step().Select(each => (each.Caller, _sizes[each.Caller])))
            {
                (all, ofOld) = (all + size, ofOld + (caller == old ? size : 0));
                if (caller != old)
                {
                    ofTurns += size == 100_000 ? size : 0;
                    Add(caller, size);
                }
            }
        }

        Assert.InRange(ofOld / all, 0.375, 0.5);
        Assert.InRange(ofTurns / all, 0.1, 0.25);
    }

    [Fact]
    public void A_caller_beside_a_flood_waits_for_one_turn_of_it_and_as_much_again()
    {
        Account flood = _accounts.Create(), other = _accounts.Create();
        Enumerable.Range(0, 500).ToList().ForEach(_ => Add(flood, Quantum));
        for (int put = 0; put < 20; put++)
        {
            Add(other, 100_000);
            Assert.InRange(Enumerable.Range(0, 100).SelectMany(_ => Step()).First(each => each.Caller == other).Overtakers, 0, 3);
        }
    }

    [Fact]
    public void A_caller_that_writes_little_waits_for_nobody()
    {
        for (int caller = 0; caller < 100; caller++)
        {
            Add(_accounts.Create(), 200_000);
        }

        Step();
        Account light = _accounts.Create();
        Add(light, 100);

        Assert.Equal((light, 0), Step()[0]);
    }

    [Fact]
    public void A_caller_pays_for_a_large_proposal_in_its_next_rounds()
    {
        Account old = _accounts.Create(), large = _accounts.Create(), small = _accounts.Create();
        Enumerable.Range(0, 100).ToList().ForEach(_ => Add(old, Quantum - EntryCostEstimator.PerEntry));
        for (int count = 0; count < 20; count++)
        {
            Add(large, (3 * Quantum) - EntryCostEstimator.PerEntry);
            Add(small, Quantum - EntryCostEstimator.PerEntry);
        }

        // The first caller has the oldest proposals throughout, so the others get only their turns.
        Assert.Equal("LsssLsssLsss", string.Concat(Enumerable.Range(0, 100).Select(_ => Step().Single().Caller)
            .Where(caller => caller != old).Take(12).Select(caller => caller == large ? 'L' : 's')));
    }

    [Fact]
    public void The_brake_holds_back_a_caller_with_one_write_in_flight_but_not_one_that_deletes()
    {
        Account writer = _accounts.Create(), deleter = _accounts.Create();
        _scheduler.Brake = (Allowance: 0, Grants: 0);
        int written = 0;
        for (Add(writer, 20_000); written < 100 && Step() is [_]; written++)
        {
            Add(writer, 20_000);
        }

        Add(deleter, 100, addsData: false);
        Assert.Equal((3, deleter), (written, Step().Single().Caller));

        _scheduler.Brake = (Allowance: 1, Grants: 0);
        Assert.Equal(writer, Step().Single().Caller);
    }

    [Fact]
    public void The_brake_does_not_hold_back_more_deletions_than_can_bypass_the_window()
    {
        Account writer = _accounts.Create(), deleter = _accounts.Create();
        _scheduler.Brake = (Allowance: 0, Grants: 0);
        Add(writer, 100_000);
        Enumerable.Range(0, 100).ToList().ForEach(_ => Add(deleter, 100, addsData: false));

        Assert.Equal(Enumerable.Repeat(deleter, 100), Step().Select(applied => applied.Caller));
    }

    [Fact]
    public void A_member_gets_an_eighth_of_the_grants_although_other_members_use_the_whole_allowance()
    {
        Account writer = _accounts.Create();
        Enumerable.Range(0, 100).ToList().ForEach(_ => Add(writer, 100_000 - EntryCostEstimator.PerEntry));
        int written = 0;
        for (int step = 1; step <= 100; step++)
        {
            _scheduler.Brake = (Allowance: -1, Grants: step * 80_000);
            written += Step().Count;
        }

        Assert.Equal(10, written);
    }

    private void Add(Account caller, int size, bool addsData = true)
    {
        long cost = EntryCostEstimator.Of(size);
        var proposal = new PendingProposal
        {
            Id = 1,
            Data = default,
            Request = addsData ? new() { Put = new() } : new() { DeleteRange = new() },
            Started = 0,
            Cancellation = default,
            Call = new Call(caller),
            Cost = cost,
            Kind = EntryCostEstimator.KindOf(new(), cost),
        };
        _sizes[caller] = size;
        _waiting.Add(proposal, _taken);
        _scheduler.Add(proposal);
    }

    /// <summary>Returns the callers whose proposals were applied, and how many others were proposed while each waited.</summary>
    private List<(Account Caller, int Overtakers)> Step()
    {
        List<(Account, int)> applied = [];
        while (_scheduler.Take(now: 0) is { } proposal)
        {
            Assert.True(_waiting.Remove(proposal, out int arrival));
            applied.Add((proposal.Call!.Account!, _taken++ - arrival));
        }

        _scheduler.Applied(new AppliedBatch(Cost: 0, NewestProposal: _taken, Time: 0));
        _scheduler.Tick(applied: 0, last: 0);
        return applied;
    }

    private sealed record Call(Account Account) : IQueuedCall
    {
        public bool IsCancelled => false;
    }
}
