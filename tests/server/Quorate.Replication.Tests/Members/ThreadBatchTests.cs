using Quorate.Diagnostics.Threads;

namespace Quorate.Replication.Tests.Members;

/// <summary>Work that is put off until the end of what happens on a thread.</summary>
public sealed class ThreadBatchTests
{
    private readonly List<string> _done = [];

    [Fact]
    public void The_same_work_in_a_row_is_done_once()
    {
        Action work = () => _done.Add("work");
        ThreadBatch.Begin();
        ThreadBatch.Do(work);
        ThreadBatch.Do(work);
        Assert.Empty(_done);
        ThreadBatch.End();
        Assert.Equal(["work"], _done);
    }

    [Fact]
    public void Work_that_asks_for_itself_is_done_again()
    {
        Action? work = null;
        work = () =>
        {
            _done.Add("work");
            if (_done.Count < 3)
            {
                ThreadBatch.Do(work!);
            }
        };
        ThreadBatch.Begin();
        ThreadBatch.Do(work);
        ThreadBatch.End();
        Assert.Equal(["work", "work", "work"], _done);
    }

    [Fact]
    public void A_failure_leaves_nothing_behind()
    {
        ThreadBatch.Begin();
        ThreadBatch.Do(() => throw new InvalidOperationException());
        ThreadBatch.Do(() => _done.Add("never"));
        Assert.Throws<InvalidOperationException>(ThreadBatch.End);

        ThreadBatch.Do(() => _done.Add("now"));
        Assert.Equal(["now"], _done);
    }
}
