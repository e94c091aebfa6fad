using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client;

namespace Quorate.Extensions.Hosting;

/// <summary>Runs another hosted service while this host is the leader.</summary>
internal sealed partial class LeaderElectedService<
    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TWorker>(
    IServiceProvider services, EtcdClient client, string name, LeaderElectedOptions options, ILogger logger) : BackgroundService
    where TWorker : class, IHostedService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        // An exception of the worker stops the host, as it does for every BackgroundService. An outage of the cluster does not.
        await Task.Yield();
        try
        {
            await client.RunAsLeaderAsync(name, options.Value, RunAsync, options.Ttl, stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The host is stopping.
        }
    }

    private async Task RunAsync(Leadership leadership, CancellationToken cancellation)
    {
        LogElected(name);
        AsyncServiceScope scope = services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            TWorker worker = ActivatorUtilities.CreateInstance<TWorker>(scope.ServiceProvider);
            try
            {
                await worker.StartAsync(cancellation).ConfigureAwait(false);
                Task over = Task.Delay(Timeout.Infinite, cancellation);
                if (worker is BackgroundService { ExecuteTask: { } work })
                {
                    // If the worker finishes, this host stays the leader. Otherwise another host would do the same work again.
                    await Task.WhenAny(work, over).ConfigureAwait(false);
                    if (work.IsFaulted)
                    {
                        await work.ConfigureAwait(false);
                    }
                }

                await over.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                LogOver(name);
                await worker.StopAsync(CancellationToken.None).ConfigureAwait(false);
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

        cancellation.ThrowIfCancellationRequested();
    }

    [LoggerMessage(1, LogLevel.Information, "This host is now the leader of {Name}")]
    private partial void LogElected(string name);

    [LoggerMessage(2, LogLevel.Information, "This host is no longer the leader of {Name}")]
    private partial void LogOver(string name);
}
