using Quorate.Fairness;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

public sealed class ForwardedWriteLimitTests
{
    [Fact]
    public async Task Callers_with_one_write_each_use_all_places()
    {
        var limit = new ForwardedWriteLimit(places: 10);
        var accounts = new Accounts(1 << 20);
        var response = new TaskCompletionSource<int>();
        int forwarded = 0;

        Task[] writes =
            [.. Enumerable.Range(0, 100).Select(_ => limit.RunAsync(accounts.Create(), Write, CancellationToken.None))];
        Assert.Equal(10, forwarded);

        response.SetResult(0);
        await Task.WhenAll(writes);
        Assert.Equal(100, forwarded);

        Task<int> Write()
        {
            Interlocked.Increment(ref forwarded);
            return response.Task;
        }
    }

    [Fact]
    public async Task A_quiet_caller_does_not_wait_behind_the_backlog_of_a_busy_one()
    {
        var limit = new ForwardedWriteLimit(places: 10);
        var accounts = new Accounts(1 << 20);
        (Account busy, Account quiet) = (accounts.Create(), accounts.Create());
        var response = new TaskCompletionSource<int>();
        int forwarded = 0;

        Task[] backlog = [.. Enumerable.Range(0, 100).Select(_ => WriteAsync(busy, response.Task))];
        Assert.Equal(9, forwarded);
        Assert.Equal(20, Enumerable.Range(0, 20).Count(_ => WriteAsync(quiet, Task.FromResult(0)).IsCompletedSuccessfully));

        response.SetResult(0);
        await Task.WhenAll(backlog);
        Assert.Equal(120, forwarded);

        Task<int> WriteAsync(Account caller, Task<int> result) => limit.RunAsync(caller, () =>
        {
            Interlocked.Increment(ref forwarded);
            return result;
        }, CancellationToken.None);
    }
}
