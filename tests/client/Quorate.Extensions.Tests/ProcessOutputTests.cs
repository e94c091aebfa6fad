using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Configuration;

namespace Quorate.Extensions.Tests;

/// <summary>Traces and standard error belong to the whole process, so no other test runs beside these.</summary>
[CollectionDefinition(DisableParallelization = true)]
[Collection(typeof(ProcessOutputTests))]
public sealed class ProcessOutputTests
{
    [Fact]
    public async Task Embedded_members_add_no_HTTP_spans_to_the_traces_of_their_host()
    {
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name is "System.Net.Http" or "Microsoft.AspNetCore",
            Sample = (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync(members: 3);
        using var http = new HttpClient();
        string own = $"{etcd.Endpoints[0]}/version";
        await http.GetStringAsync(own);

        // Clients that examples have left open may still make gRPC calls.
        Assert.Equal([own], spans.Select(span => span.GetTagItem("url.full") as string ?? span.OperationName)
            .Where(name => !name.Contains("/etcdserverpb.", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Settings_without_loggers_report_an_outage_on_standard_error()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        TextWriter original = Console.Error;
        var errors = new RecordingWriter();
        Console.SetError(errors);
        try
        {
            using var settings = (ConfigurationRoot)new ConfigurationBuilder().AddEtcd("s/", etcd.Client.Options).Build();
            await etcd.StopAsync(0);
            await Eventually.HoldsAsync(async () =>
            {
                await etcd.AdvanceAsync(TimeSpan.FromSeconds(1));
                return !errors.Lines.IsEmpty;
            });
            Assert.StartsWith("Warning: Quorate.Extensions.Configuration: The cluster is unreachable", errors.Lines.First());
        }
        finally
        {
            Console.SetError(original);
        }
    }

    private sealed class RecordingWriter : StringWriter
    {
        public ConcurrentQueue<string?> Lines { get; } = [];

        public override void WriteLine(string? value) => Lines.Enqueue(value);
    }
}
