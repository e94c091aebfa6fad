using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Quorate.Client;

namespace Quorate.Tests.Support.Documents;

/// <summary>
/// The variables that code blocks in the documentation use without declaring them. A block may declare its own variable with the
/// same name.
/// </summary>
public static class Page
{
    private static readonly AsyncLocal<BlockContext?> s_current = new();

    public static EtcdClient client => Current.Client;

    public static HostApplicationBuilder builder => Current.Builder;

    public static CancellationToken stop => Current.Stop.Token;

    private static BlockContext Current => s_current.Value ?? throw new InvalidOperationException("no code block is running");

    /// <summary>
    /// Runs a code block from the documentation against a new cluster. If the block registers services with the .NET generic
    /// host, that host is then started and stopped.
    /// </summary>
    /// <param name="run">Runs the code. Its argument is a client URL of the cluster.</param>
    /// <param name="configure">Prepares the host; null if there is nothing to prepare.</param>
    internal static async Task RunAsync(EtcdClient etcd, Func<string, Task> run, Action<HostApplicationBuilder>? configure)
    {
        string endpoint = etcd.Options.Endpoints[0];
        HostApplicationBuilder host = Host.CreateEmptyApplicationBuilder(null);
        using ConfigurationManager settings = host.Configuration;
        host.Configuration.AddInMemoryCollection([new("ConnectionStrings:etcd", endpoint)]);
        host.Configuration.AddInMemoryCollection([new("ConnectionStrings:orders", endpoint)]);
        configure?.Invoke(host);
        int services = host.Services.Count;
        using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(2));
        s_current.Value = new BlockContext(etcd, host, stop);
        try
        {
            await run(endpoint);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // Expected for a documentation sample, such as a watch loop, that runs until the CancellationToken "stop" is
            // cancelled.
        }

        if (host.Services.Count > services)
        {
            using IHost built = host.Build();
            await built.StartAsync();
            await built.StopAsync();
        }
    }

    private sealed record BlockContext(EtcdClient Client, HostApplicationBuilder Builder, CancellationTokenSource Stop);
}
