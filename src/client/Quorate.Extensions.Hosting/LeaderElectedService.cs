using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client;

namespace Quorate.Extensions.Hosting;

/// <summary>Runs another hosted service, the worker, while this host is the leader.</summary>
internal sealed partial class LeaderElectedService<
    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TWorker>(
    IServiceProvider services, EtcdClient client, string name, LeaderElectedOptions options, ILogger logger) : BackgroundService
    where TWorker : class, IHostedService
{
    private static readonly bool s_takesLeadership = typeof(TWorker).GetConstructors()
        .Any(constructor => constructor.GetParameters().Any(parameter => parameter.ParameterType == typeof(Leadership)));

    private readonly ILogger _logger = logger;
    private readonly BackgroundLoop _loop = new($"The election {name}", logger, client.Options.TimeProvider, client.Denial);
    private readonly LeaseRevokeTimeout _budget = services.GetRequiredService<LeaseRevokeTimeout>();
    private readonly SemaphoreSlim _leading = new(1, 1);

    /// <summary>
    /// Waits for the worker to stop for as long as the host allows. It then waits for the resignation, which needs the cluster,
    /// only as long as the <c>LeaseRevokeTimeout</c> allows.
    /// </summary>
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        Task resigned = base.StopAsync(cancellationToken);
        Task idle = _leading.WaitAsync(cancellationToken);
        await idle.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (idle.IsCompletedSuccessfully)
        {
            _leading.Release();
            await _budget.WaitAsync(client, resigned, cancellationToken).ConfigureAwait(false);
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        await Task.Yield();
        ExceptionDispatchInfo? fatal = null;
        await _loop.RunAsync(async stopping =>
        {
            try
            {
                await client.RunAsLeaderAsync(name, options.Value, (leadership, term) => LeadAsync(leadership, term, stopping),
                    options.Ttl, stopping).ConfigureAwait(false);
            }
            catch (WorkerException error) when (error.IsFatal)
            {
                // The worker has failed during the leadership, and not with an EtcdException or a cancellation. Leave the retry
                // loop and rethrow below, which by default stops the host, as for every BackgroundService.
                fatal = ExceptionDispatchInfo.Capture(error.InnerException!);
            }
        }, stoppingToken).ConfigureAwait(false);
        fatal?.Throw();
    }

    /// <summary>
    /// Runs one worker, and holds <c>_leading</c> meanwhile so that <c>StopAsync</c> can wait for it. The host resigns when this
    /// method ends, which it always does by throwing.
    /// </summary>
    private async Task LeadAsync(Leadership leadership, CancellationToken term, CancellationToken hostStopping)
    {
        await _leading.WaitAsync(hostStopping).ConfigureAwait(false);
        try
        {
            await SuperviseAsync(leadership, term, hostStopping).ConfigureAwait(false);
        }
        finally
        {
            _leading.Release();
        }
    }

    private async Task SuperviseAsync(Leadership leadership, CancellationToken term, CancellationToken hostStopping)
    {
        LogElected(name);
        var overdue = new CancellationTokenSource();
        var stopping = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        // A worker may block its thread at any step, so this method never calls it directly.
        Task running = Task.Run(() => RunWorkerAsync(leadership, stopping, term, overdue.Token), CancellationToken.None);
        Task ending = Task.WhenAny(running, stopping.Task);
        await ending.WaitAsync(term).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        LogOver(name);
        await running.WaitAsync(options.Ttl, client.Options.TimeProvider, hostStopping)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The worker has not stopped in time, so give up on it and resign. That does not apply while the host is stopping: the
        // host has its own time limit, and resigning would let another host start its worker while this one still runs.
        if (!running.IsCompleted && !hostStopping.IsCancellationRequested)
        {
            _ = overdue.CancelAsync();
            _ = running.ContinueWith(ended => _loop.Try("an earlier worker", ended.GetAwaiter().GetResult),
                TaskScheduler.Default);
            throw new TimeoutException($"{typeof(TWorker).Name} still runs {options.Ttl} after it was told to stop");
        }

        await running.ConfigureAwait(false);
        term.ThrowIfCancellationRequested();
    }

    /// <param name="stopping">Is completed when the worker has to stop, also because it has failed.</param>
    /// <param name="overdue">Is cancelled when the host no longer waits for the worker to stop.</param>
    /// <exception cref="WorkerException">The worker or one of its services has failed.</exception>
    private async Task RunWorkerAsync(Leadership leadership, TaskCompletionSource stopping, CancellationToken term,
        CancellationToken overdue)
    {
        try
        {
            AsyncServiceScope scope = services.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
            {
                TWorker worker = ActivatorUtilities.CreateInstance<TWorker>(scope.ServiceProvider,
                    s_takesLeadership ? [leadership] : []);
                try
                {
                    await WorkAsync(worker, leadership, stopping, term, overdue).ConfigureAwait(false);
                }
                finally
                {
                    if (worker is IAsyncDisposable disposable)
                    {
                        await disposable.DisposeAsync().ConfigureAwait(false);
                    }
                    else
                    {
                        (worker as IDisposable)?.Dispose();
                    }
                }
            }
        }
        catch (Exception error)
        {
            // An error after the end of the leadership never stops the host, because libraries report a cancellation with all
            // kinds of exceptions of their own.
            bool isOver = term.IsCancellationRequested || leadership.Lost.IsCancellationRequested;
            throw new WorkerException(error) { IsFatal = !isOver && error is not (EtcdException or OperationCanceledException) };
        }
    }

    private static async Task WorkAsync(TWorker worker, Leadership leadership, TaskCompletionSource stopping,
        CancellationToken term, CancellationToken overdue)
    {
        // Continuations of this source run synchronously, so this method resumes on the thread that cancels the term. Callbacks
        // of a token run in reverse order, so those that the worker registers later have run by then.
        var over = new TaskCompletionSource();
        CancellationTokenRegistration ending = term.Register(over.SetResult);
        Task work = Task.CompletedTask;
        try
        {
            await worker.StartAsync(term).ConfigureAwait(false);
            work = (worker as BackgroundService)?.ExecuteTask ?? work;
            await (await Task.WhenAny(work, over.Task).ConfigureAwait(false)).ConfigureAwait(false);

            // If the worker finishes its work, keep the leadership until it ends. After a resignation, another host would do the
            // same work again.
            await over.Task.ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (term.IsCancellationRequested)
        {
            // The leadership is over. Any other cancellation, such as the timeout of an HttpClient, is a failure.
        }
        finally
        {
            ending.Unregister();
            stopping.SetResult();

            // After a loss of the leadership, this code normally runs on a dedicated thread, and stays on it so that a busy
            // thread pool cannot delay the stop. If the leadership was not lost, the code may be on the thread that stops the
            // host, which the worker must not block, so it yields to the thread pool.
            await Task.CompletedTask.ConfigureAwait(leadership.IsLost ? default : ConfigureAwaitOptions.ForceYielding);
            await worker.StopAsync(overdue).ConfigureAwait(false);
        }

        // Wait until the worker has really ended, because the caller disposes its scoped services next.
        await work.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (work.IsFaulted)
        {
            await work.ConfigureAwait(false);
        }
    }

    [LoggerMessage(1, LogLevel.Information, "This host is now the leader of {Name}")]
    private partial void LogElected(string name);

    [LoggerMessage(2, LogLevel.Information, "This host is no longer the leader of {Name}")]
    private partial void LogOver(string name);

    /// <summary>Wraps an error of the worker, to distinguish it from an error of the election.</summary>
    private sealed class WorkerException(Exception cause) : Exception($"{typeof(TWorker).Name}: {cause.Message}", cause)
    {
        public bool IsFatal { get; init; }
    }
}
