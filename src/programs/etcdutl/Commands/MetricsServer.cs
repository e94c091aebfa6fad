using System.Buffers;
using System.Globalization;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Quorate.CommandLine;
using Quorate.Diagnostics.Metrics;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Listening;

namespace Quorate.Etcdutl.Commands;

/// <summary>Answers /metrics over HTTP.</summary>
internal static class MetricsServer
{
    /// <param name="address">Host and port, with or without "http://". ":9379" means all interfaces, "9379" loopback.</param>
    /// <exception cref="CommandException">The address is invalid, or cannot be listened on.</exception>
    public static async Task<IAsyncDisposable> StartAsync(string address, MetricRegistry metrics)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddSingleton<SocketTransportFactory>();
        builder.Services.AddSingleton<IConnectionListenerFactory>(services =>
            new SupervisedListenerFactory(services.GetRequiredService<SocketTransportFactory>(),
                ConnectionLimit.ForOthers("metrics", hasTls: false, UtlContext.Log), Supervisor.ForProcess(UtlContext.Log),
                TimeProvider.System));
        builder.WebHost.UseKestrelCore().ConfigureKestrel(server => server.Listen(Parse(address)));
        WebApplication application = builder.Build();
        application.Run(context => AnswerAsync(context, metrics));
        try
        {
            await application.StartAsync().ConfigureAwait(false);
            return application;
        }
        catch (IOException error)
        {
            await application.DisposeAsync().ConfigureAwait(false);
            throw new CommandException(ExitCodes.Error, $"--metrics-addr: {error.Message}");
        }
    }

    private static async Task AnswerAsync(HttpContext context, MetricRegistry metrics)
    {
        if (context.Request.Path != "/metrics")
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return;
        }

        var text = new ArrayBufferWriter<byte>();
        metrics.Write(text);
        context.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
        await context.Response.Body.WriteAsync(text.WrittenMemory, context.RequestAborted).ConfigureAwait(false);
    }

    internal static IPEndPoint Parse(string address)
    {
        const string Scheme = "http://";
        string text = address.StartsWith(Scheme, StringComparison.Ordinal) ? address[Scheme.Length..].TrimEnd('/') : address;
        int colon = text.LastIndexOf(':');
        string host = colon < 0 ? "localhost" : text[..colon].Trim('[', ']');
        IPAddress? ip = host.Length == 0 ? BoundSockets.Everywhere : IPAddress.Loopback;
        if ((host is "" or "localhost" || IPAddress.TryParse(host, out ip))
            && ushort.TryParse(text[(colon + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out ushort port))
        {
            return new ListeningEndPoint(BoundSockets.OrEverywhere(ip), port);
        }

        throw CommandException.BadArguments(
            $"--metrics-addr must be an address and a port, such as 127.0.0.1:9379, not {GoText.Quote(address)}");
    }
}
