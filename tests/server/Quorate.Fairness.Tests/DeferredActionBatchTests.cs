namespace Quorate.Fairness.Tests;

/// <summary>Tests DeferredActionBatch, which queues the actions of a thread and runs them when that thread calls End.</summary>
public sealed class DeferredActionBatchTests
{
    private readonly List<string> _done = [];

    [Fact]
    public void An_action_queued_twice_in_a_row_runs_once()
    {
        Action work = () => _done.Add("work");
        DeferredActionBatch.Begin();
        DeferredActionBatch.Do(work);
        DeferredActionBatch.Do(work);
        Assert.Empty(_done);
        DeferredActionBatch.End();
        Assert.Equal(["work"], _done);
    }

    /// <summary>A deferred action may run a whole loop, which must not hold up the actions behind it.</summary>
    [Fact]
    public void A_flush_within_an_action_runs_the_remaining_ones_once()
    {
        DeferredActionBatch.Begin();
        DeferredActionBatch.Do(() =>
        {
            DeferredActionBatch.Begin();
            DeferredActionBatch.Do(() => _done.Add("inner"));
            DeferredActionBatch.Flush();
            DeferredActionBatch.Do(() => _done.Add("last"));
            _done.Add("loop");
            DeferredActionBatch.End();
        });
        DeferredActionBatch.Do(() => _done.Add("outer"));
        DeferredActionBatch.End();

        Assert.Equal(["outer", "inner", "loop", "last"], _done);
    }

    [Fact]
    public void An_action_that_queues_itself_runs_again()
    {
        Action? work = null;
        work = () =>
        {
            _done.Add("work");
            if (_done.Count < 3)
            {
                DeferredActionBatch.Do(work!);
            }
        };
        DeferredActionBatch.Begin();
        DeferredActionBatch.Do(work);
        DeferredActionBatch.End();
        Assert.Equal(["work", "work", "work"], _done);
    }

    [Fact]
    public void ThreadBatch_still_runs_the_remaining_queued_actions_if_one_action_throws()
    {
        DeferredActionBatch.Begin();
        DeferredActionBatch.Do(() => throw new InvalidOperationException());
        DeferredActionBatch.Do(() => _done.Add("queued"));
        Assert.Throws<InvalidOperationException>(DeferredActionBatch.End);

        DeferredActionBatch.Do(() => _done.Add("now"));
        Assert.Equal(["queued", "now"], _done);
    }
}
