using Grpc.Core;

namespace Quorate.WebConsole;

/// <summary>
/// Limits how many of the console's large requests run at once. Each may hold megabytes, which a member's memory budget does not
/// count.
/// </summary>
/// <param name="width">How many requests of each <see cref="CallerPrivilegeLevel"/> run at a time.</param>
internal sealed class LargeRequestLimiter(int width)
{
    private static readonly TimeSpan s_maxWait = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_maxRun = TimeSpan.FromMinutes(5);

    private readonly SemaphoreSlim[] _groups = [.. Enum.GetValues<CallerPrivilegeLevel>().Select(_ => new SemaphoreSlim(width))];

    public async Task RunAsync(CallerPrivilegeLevel group, Func<CancellationToken, Task> work, CancellationToken cancellation)
    {
        SemaphoreSlim queue = _groups[(int)group];
        if (!await queue.WaitAsync(s_maxWait, cancellation))
        {
            throw new EtcdException(StatusCode.ResourceExhausted, "the console is busy with other requests; retry later");
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
            limit.CancelAfter(s_maxRun);
            await work(limit.Token);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested && !cancellation.IsCancellationRequested)
        {
            throw new EtcdException(StatusCode.DeadlineExceeded, "this takes too long for the console; use the command");
        }
        finally
        {
            queue.Release();
        }
    }
}
