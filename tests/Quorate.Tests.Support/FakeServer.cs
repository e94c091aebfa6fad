using System.Reflection;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Quorate.Tests.Support;

/// <summary>A gRPC server with services that a test defines. It listens on a <see cref="LocalSocket"/>.</summary>
internal sealed class FakeServer : IAsyncDisposable
{
    private static readonly MethodInfo s_map =
        typeof(FakeServer).GetMethod(nameof(Map), BindingFlags.NonPublic | BindingFlags.Static)!;

    private readonly string _directory;
    private readonly WebApplication _application;

    private FakeServer(string directory, WebApplication application)
    {
        _directory = directory;
        _application = application;
    }

    public string Endpoint { get; private init; } = "";

    /// <param name="services">Objects of classes that derive from generated service bases, such as KV.KVBase.</param>
    public static async Task<FakeServer> StartAsync(params object[] services)
    {
        string directory = Directory.CreateTempSubdirectory("quorate-client-").FullName;
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        ListenOptions? listener = null;
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(LocalSocket.In(directory), endpoint => (listener = endpoint).Protocols = HttpProtocols.Http2));
        builder.Services.AddGrpc();
        foreach (object service in services)
        {
            builder.Services.AddSingleton(service.GetType(), service);
        }

        WebApplication application = builder.Build();
        foreach (object service in services)
        {
            s_map.MakeGenericMethod(service.GetType()).Invoke(null, [application]);
        }

        await application.StartAsync();
        return new FakeServer(directory, application) { Endpoint = LocalSocket.Format(listener!.EndPoint) };
    }

    public async ValueTask DisposeAsync()
    {
        await ((IHost)_application).StopAsync(new CancellationToken(canceled: true))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _application.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    private static void Map<T>(WebApplication application)
        where T : class => application.MapGrpcService<T>();
}
