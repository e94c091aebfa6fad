using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Quorate.Server.Hosting;

/// <summary>A member that runs inside a .NET host.</summary>
public sealed partial class EmbeddedEtcd : IHostedService, IAsyncDisposable
{
    private readonly EtcdServerOptions _options;
    private readonly IHostApplicationLifetime _lifetime;
    private readonly ILogger _logger;
    private EtcdServer? _server;

    internal EmbeddedEtcd(EtcdServerOptions options, IHostApplicationLifetime lifetime, ILogger logger) =>
        (_options, _lifetime, _logger) = (options, lifetime, logger);

    /// <summary>The running member.</summary>
    /// <exception cref="InvalidOperationException">The host has not started the member yet.</exception>
    public EtcdServer Server => _server ?? throw new InvalidOperationException("the host has not started its etcd member yet");

    /// <inheritdoc cref="EtcdServer.ClientUrls"/>
    /// <exception cref="InvalidOperationException">The host has not started the member yet.</exception>
    public IReadOnlyList<string> ClientUrls => Server.ClientUrls;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _server = await EtcdServer.StartAsync(_options, cancellationToken).ConfigureAwait(false);
        _ = WatchAsync(_server);
    }

    public Task StopAsync(CancellationToken cancellationToken) => _server?.StopAsync() ?? Task.CompletedTask;

    public async ValueTask DisposeAsync() => await StopAsync(CancellationToken.None).ConfigureAwait(false);

    /// <summary>
    /// Stops the host when the member stops by itself, because it was removed from the cluster or its disk has failed. The exit
    /// code is that of the program etcd.
    /// </summary>
    private async Task WatchAsync(EtcdServer server)
    {
        string reason = await server.Stopped.ConfigureAwait(false);
        if (!_lifetime.ApplicationStopping.IsCancellationRequested && !server.IsStopping)
        {
            LogEnded(reason);
            Environment.ExitCode = server.WasRemoved ? 0 : 1;
            _lifetime.StopApplication();
        }
    }

    [LoggerMessage(1, Microsoft.Extensions.Logging.LogLevel.Critical, "The etcd member has ended, and ends its host: {Reason}")]
    private partial void LogEnded(string reason);
}
