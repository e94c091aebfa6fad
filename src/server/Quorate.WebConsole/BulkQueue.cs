using Grpc.Core;

namespace Quorate.WebConsole;

/// <summary>
/// Runs the requests that hold values one at a time in this process, because they are outside a member's memory budget. Root has
/// a queue of its own, so that other users cannot keep it waiting.
/// </summary>
internal static class BulkQueue
{
    private static readonly TimeSpan s_maxWait = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_maxRun = TimeSpan.FromMinutes(5);
    private static readonly SemaphoreSlim s_ofRoot = new(1);
    private static readonly SemaphoreSlim s_ofOthers = new(1);

    public static async Task RunAsync(ConsoleCaller caller, Func<CancellationToken, Task> work, CancellationToken cancellation)
    {
        bool isRoot = await caller.IsRootAsync();
        if (!isRoot)
        {
            // This call needs a login, and no permission.
            await caller.Client.ListMembersAsync(cancellation);
        }

        SemaphoreSlim queue = isRoot ? s_ofRoot : s_ofOthers;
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
