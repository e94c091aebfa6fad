using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client;

namespace Quorate.Extensions.Hosting;

/// <summary>Keeps a service registered from the moment when the host has started until it begins to stop.</summary>
internal sealed partial class RegistrationService(EtcdClient client, string name, Func<string> url,
    EtcdRegistrationOptions options, ILogger<RegistrationService> logger) : IHostedLifecycleService, IAsyncDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopping = new();
    private Task _registering = Task.CompletedTask;
    private EtcdRegistration? _registration;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Begins the registration. The web server of the host is listening now, and the host does not wait for etcd.
    /// </summary>
    /// <exception cref="UriFormatException">The URL has no host.</exception>
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        string address = url();
        var uri = new Uri(address);
        _registering = RegisterAsync($"{options.Prefix}{name}/{uri.Host}:{uri.Port}", address);
        return Task.CompletedTask;
    }

    /// <summary>Ends the registration before the web server stops, so that other hosts no longer send requests to it.</summary>
    public async Task StoppingAsync(CancellationToken cancellationToken) => await DisposeAsync().ConfigureAwait(false);

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _registering.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (Interlocked.Exchange(ref _registration, null) is { } registration)
        {
            await registration.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task RegisterAsync(string key, string address)
    {
        for (bool isFirst = true; !_stopping.IsCancellationRequested; isFirst = false)
        {
            try
            {
                _registration = await client.RegisterAsync(key, address, options.Ttl, _stopping.Token).ConfigureAwait(false);
                LogRegistered(key, address);
                return;
            }
            catch (EtcdException error)
            {
                if (isFirst)
                {
                    LogNotYet(key, error.Message);
                }

                await Task.Delay(s_pause, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Information, "Registered as {Key}: {Address}")]
    private partial void LogRegistered(string key, string address);

    [LoggerMessage(2, LogLevel.Warning, "{Key} is not registered yet; trying again every second: {Reason}")]
    private partial void LogNotYet(string key, string reason);
}
