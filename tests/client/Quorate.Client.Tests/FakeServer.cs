using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Quorate.Client.Tests;

/// <summary>A gRPC server with services that a test defines. It listens on a Unix socket, so it needs no port.</summary>
public sealed class FakeServer : IAsyncDisposable
{
    private readonly string _directory;
    private readonly WebApplication _application;

    private FakeServer(string directory, WebApplication application)
    {
        _directory = directory;
        _application = application;
    }

    public string Endpoint => $"unix:{Path.Combine(_directory, "socket")}";

    public static Task<FakeServer> StartAsync<T>(T service)
        where T : class => StartAsync(service, new Nothing());

    public static async Task<FakeServer> StartAsync<T, TOther>(T service, TOther other)
        where T : class
        where TOther : class
    {
        string directory = Directory.CreateTempSubdirectory("quorate-client-").FullName;
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.ListenUnixSocket(Path.Combine(directory, "socket"), endpoint => endpoint.Protocols = HttpProtocols.Http2));
        builder.Services.AddGrpc();
        builder.Services.AddSingleton(service).AddSingleton(other);
        WebApplication application = builder.Build();
        application.MapGrpcService<T>();
        application.MapGrpcService<TOther>();
        await application.StartAsync();
        return new FakeServer(directory, application);
    }

    public async ValueTask DisposeAsync()
    {
        await ((IHost)_application).StopAsync(new CancellationToken(canceled: true))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _application.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Stands for the second service if a test needs only one.</summary>
    private sealed class Nothing : Quorate.Protocol.Maintenance.MaintenanceBase;
}
