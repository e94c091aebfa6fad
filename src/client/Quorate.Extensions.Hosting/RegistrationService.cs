using System.Text.Json;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Protocol.Transport;

namespace Quorate.Extensions.Hosting;

/// <summary>Keeps a service registered from the moment when the host has started until it begins to stop.</summary>
internal sealed partial class RegistrationService(EtcdClient client, string name, Func<string> url, LeaseRevokeTimeout budget,
    EtcdRegistrationOptions options, ILogger<RegistrationService> logger) : IHostedLifecycleService, IAsyncDisposable, IDisposable
{
    private readonly ILogger _logger = logger;
    private readonly CancellationTokenSource _stopping = new();
    private Task _registering = Task.CompletedTask;
    private EtcdRegistration? _registration;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Begins the registration. It starts only now because the host's web server must be listening first, and it runs in the
    /// background so that an outage of etcd does not delay the host's start.
    /// </summary>
    /// <exception cref="UriFormatException">The service's URL is not a valid absolute URL.</exception>
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        string address = url();
        var uri = new Uri(address);
        string key = $"{options.Prefix}{name}/{uri.Host}:{uri.Port}";
        string value = address;
        if (options.Format == EtcdRegistrationFormat.Json)
        {
            (key, value) = ($"{key}.json", ToJson(uri));
        }

        var loop = new BackgroundLoop($"The registration {key}", _logger, client.Options.TimeProvider, client.Denial);
        _registering = loop.RunAsync(async stop =>
        {
            _registration ??= await client.RegisterAsync(key, value, options.Ttl, stop).ConfigureAwait(false);
            LogRegistered(key, UrlLogin.Hide(address));
        }, _stopping.Token);
        return Task.CompletedTask;
    }

    /// <summary>Ends the registration before the web server stops, so that other hosts no longer send requests to it.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken) => budget.WaitAsync(client, EndAsync(), cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public ValueTask DisposeAsync() => new(StoppingAsync(CancellationToken.None));

    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <summary>
    /// Returns the JSON that the resolver in etcd's Go client expects (spec 03 §7.1). The extra field "Url", which Go ignores,
    /// keeps the scheme and the path for Quorate's own service discovery.
    /// </summary>
    private static string ToJson(Uri url)
    {
        var address = JsonEncodedText.Encode(url.Port < 0 ? url.Host : $"{url.Host}:{url.Port}");
        return $$"""{"Op":0,"Addr":"{{address}}","Metadata":null,"Url":"{{JsonEncodedText.Encode(url.OriginalString)}}"}""";
    }

    private async Task EndAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _registering.ConfigureAwait(false);
        if (Interlocked.Exchange(ref _registration, null) is { } registration)
        {
            await registration.DisposeAsync().ConfigureAwait(false);
        }
    }

    [LoggerMessage(1, LogLevel.Information, "Registered as {Key}: {Address}")]
    private partial void LogRegistered(string key, string address);
}
