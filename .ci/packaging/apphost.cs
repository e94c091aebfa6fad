// Checks what docs/dotnet/aspire.md promises. .ci/packaging/aspire builds and runs it.
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Quorate.Client;

using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(2));
using var http = new HttpClient();
LockDirectory("killed").Dispose();
using FileStream neighbour = LockDirectory("running");
for (int run = 1; run <= 2; run++)
{
    var builder = DistributedApplication.CreateBuilder(
        new DistributedApplicationOptions { DisableDashboard = true, EnableResourceLogging = true });
    builder.Services.AddLogging(logging => logging.SetMinimumLevel(LogLevel.Warning));
    var etcd = builder.ExecutionContext.IsRunMode ? builder.AddEtcd("etcd") : builder.AddConnectionString("etcd");
    var kept = builder.AddEtcd("kept").WithDataDirectory("my data")
        .WithArgs("--name=other", "--initial-cluster=other=http://127.0.0.1:0");
    builder.AddExecutable("user", "/bin/sh", ".", "-c", "echo $ConnectionStrings__etcd $ConnectionStrings__kept > urls")
        .WithReference(etcd).WithReference(kept).WaitFor(etcd).WaitFor(kept);
    await using (DistributedApplication app = builder.Build())
    {
        await app.StartAsync(limit.Token);
        await app.ResourceNotifications.WaitForResourceAsync("user", KnownResourceStates.TerminalStates, limit.Token);
        string[] urls = File.ReadAllText("urls").Split();
        Expect("the temporary member", ("etcd", 1), await WriteAsync(urls[0]));
        Expect("the member with a data directory", ("other", run), await WriteAsync(urls[1]));

        ResourceEvent state = await app.ResourceNotifications.WaitForResourceHealthyAsync("etcd", limit.Token);
        Expect("health checks", 1, state.Snapshot.HealthReports.Length);
        string console = state.Snapshot.Urls.Single(url => url.DisplayProperties.DisplayName == "Console").Url;
        Expect("the console", "text/html", (await http.GetAsync(console)).Content.Headers.ContentType?.MediaType);
        Expect("temporary directories", 2, TemporaryDirectories());
        await app.StopAsync(limit.Token);
        Expect("temporary directories after the stop", 1, TemporaryDirectories());
        Expect("the directory of a running AppHost stays", true, File.Exists(neighbour.Name));
    }
}

static FileStream LockDirectory(string name)
{
    FileStream file = File.Create(Path.Combine(Directory.CreateTempSubdirectory($"etcd-aspire-{name}").FullName, "apphost.lock"));
    file.SetLength(1);
    return file;
}

static int TemporaryDirectories() => Directory.GetDirectories(Path.GetTempPath(), "etcd-aspire-*").Length;

static async Task<(string Name, long Version)> WriteAsync(string url)
{
    await using var client = new EtcdClient($"{url};callTimeout=1m");
    await client.PutAsync("runs", "");
    return ((await client.ListMembersAsync())[0].Name, (await client.GetAsync("runs"))!.Version);
}

static void Expect<T>(string what, T expected, T actual)
{
    Console.WriteLine($"{what}: {actual}");
    if (!Equals(expected, actual))
    {
        throw new InvalidOperationException($"{what}: expected {expected}");
    }
}
