using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.ServiceDiscovery;
using Quorate.Client.DependencyInjection;
using Quorate.Client.Json;

namespace Quorate.Extensions.Tests;

/// <summary>Values may be secret, so nothing that reports a malformed one may quote it.</summary>
public sealed class SecretValueTests
{
    private const string Marker = "XYZZY";
    private const int Keys = 150;

    private const string Valid = $$"""
        { "Active": true, "Key": "{{Marker}}", "Port": 1, "Code": "12", "Tokens": { "{{Marker}}": 1 }, "Tail": "{{Marker}}" }
        """;

    private static readonly string[] s_typos =
        [",", "\"", "'", "\\", "{", "}", "[", ":", "t", "nul", "\n", "\\ud800", Marker, $"\"{Marker}\"", $"t{Marker}"];

    private readonly ConcurrentQueue<string> _output = [];

    public static TheoryData<int> Seeds { get; } = [.. Enumerable.Range(1, TestSize.Of(3, 100))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task No_log_line_exception_or_health_report_has_a_part_of_a_malformed_value(int seed)
    {
        var random = new Random(seed);
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var log = new FullLog(_output);
        EtcdClientOptions options = Patient.Options with { Endpoints = etcd.Endpoints, LoggerFactory = log };
        await PutAllAsync(number => number % 2 == 0 ? Valid : Damage(random));
        IConfigurationBuilder strict = new ConfigurationBuilder().AddEtcd("v/", options);
        _output.Enqueue(Assert.Throws<InvalidDataException>(strict.Build).ToString());
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddEtcd("v/", options, optional: true);
        builder.Services.AddSingleton<ILoggerFactory>(log).AddEtcdClient(options).AddEtcdCache<Tenant>("v/")
            .AddServiceDiscoveryCore().AddEtcdServiceEndpointProvider("v/").AddHealthChecks().AddEtcd();
        using IHost host = builder.Build();
        await host.StartAsync();
        await host.Services.GetRequiredService<ServiceEndpointResolver>().GetEndpointsAsync("http://web", default);

        await PutAllAsync(_ => Damage(random));
        await etcd.Client.PutAsync("v/Mark", "1");
        await Eventually.HoldsAsync(() => builder.Configuration["Mark"] == "1");

        CacheView<Tenant> view = await host.Services.GetRequiredService<EtcdCache<Tenant>>().LatestAsync();
        HealthReport health = await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        _output.Enqueue($"{health.Entries["etcd"].Description} {health.Entries["etcd"].Exception}");
        foreach ((string key, Exception error) in view.Errors)
        {
            var own = Record.Exception(() => view.GetPair(key)!.ReadJson<Tenant>()) as JsonException;
            _output.Enqueue($"{error} {own} {own?.Path}");
        }

        Assert.Equal(HealthStatus.Degraded, health.Status);
        Assert.InRange(view.Errors.Count, Keys / 2, Keys + 1);
        Assert.Contains(_output, line => line.StartsWith("The cache keeps the last valid value", StringComparison.Ordinal));
        Assert.Contains(_output, line => line.Contains("its last valid settings stay", StringComparison.Ordinal));
        Assert.DoesNotContain(_output, line => line.Contains(Marker, StringComparison.Ordinal));

        Task PutAllAsync(Func<int, EtcdBytes> valueOf) =>
            Task.WhenAll(Enumerable.Range(0, Keys).Select(number => etcd.Client.PutAsync($"v/{number}", valueOf(number))));
    }

    [Fact]
    public async Task The_error_of_a_subscriber_is_logged_without_the_value_that_it_could_not_bind()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("v/Shop/Port", "1");
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddEtcd("v/", etcd.Client.Options with { LoggerFactory = new FullLog(_output) });
        builder.Services.Configure<ShopOptions>(builder.Configuration.GetSection("Shop"));
        using IHost host = builder.Build();
        Assert.Equal(1, host.Services.GetRequiredService<IOptionsMonitor<ShopOptions>>().CurrentValue.Port);

        await etcd.Client.PutAsync("v/Shop/Port", Marker);

        await Eventually.HoldsAsync(() => _output.Any(line => line.Contains("Shop:Port", StringComparison.Ordinal)));
        Assert.DoesNotContain(_output, line => line.Contains(Marker, StringComparison.Ordinal));
    }

    /// <summary>The cache converts values itself. Settings are texts, which only the application's binder converts.</summary>
    [Fact]
    public async Task Valid_JSON_of_the_wrong_type_is_a_bad_value_for_a_typed_cache_but_not_for_settings()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("v/Shop", """{ "Port": 1 }""");
        await etcd.Client.PutAsync("c/Shop", """{ "Port": 1 }""");
        var log = new FullLog(_output);
        EtcdClientOptions options = Patient.Options with { Endpoints = etcd.Endpoints, LoggerFactory = log };
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddEtcd("v/", options);
        builder.Services.AddSingleton<ILoggerFactory>(log).AddEtcdClient(options).AddEtcdCache<ShopOptions>("c/")
            .AddHealthChecks().AddEtcd();
        using IHost host = builder.Build();
        await host.StartAsync();
        var health = host.Services.GetRequiredService<HealthCheckService>();

        await etcd.Client.PutAsync("v/Shop", $$"""{ "Port": "{{Marker}}" }""");
        await Eventually.HoldsAsync(() => builder.Configuration["Shop:Port"] == Marker);
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync()).Status);
        Assert.Throws<InvalidOperationException>(() => builder.Configuration.GetSection("Shop").Get<ShopOptions>());

        await etcd.Client.PutAsync("c/Shop", $$"""{ "Port": "{{Marker}}" }""");
        Assert.Equal(1, (await host.Services.GetRequiredService<EtcdCache<ShopOptions>>().LatestAsync())["Shop"].Port);
        HealthReportEntry entry = (await health.CheckHealthAsync()).Entries["etcd"];
        Assert.Equal(HealthStatus.Degraded, entry.Status);
        Assert.Contains("c/Shop", entry.Description);
        Assert.DoesNotContain(_output.Append(entry.Description!), line => line.Contains(Marker, StringComparison.Ordinal));
    }

    private static EtcdBytes Damage(Random random)
    {
        int at = random.Next(Valid.Length);
        string typo = s_typos[random.Next(s_typos.Length)];
        string[] values = ["true", "1,", "1 }", "12"];
        return random.Next(6) switch
        {
            0 => Valid[..at],
            1 => Valid[at..],
            2 => Valid.Insert(at, typo),
            3 => Valid.Remove(at, 1),
            4 => Valid.Replace(values[random.Next(values.Length)], typo, StringComparison.Ordinal),
            _ => (EtcdBytes)(byte[])[0xff, .. Encoding.UTF8.GetBytes(Valid)],
        };
    }

    internal sealed class ShopOptions
    {
        public int Port { get; set; }
    }

    private sealed record Tenant(bool Active, string Key, int Port, string Code, Dictionary<string, int> Tokens)
    {
        /// <summary>Throws an exception that quotes the value, as the constructors of users do.</summary>
        public int Number { get; } = int.Parse(Code, System.Globalization.CultureInfo.InvariantCulture);
    }

    /// <summary>Keeps the messages of all levels, with their exceptions and structured values.</summary>
    private sealed class FullLog(ConcurrentQueue<string> lines) : ILoggerFactory, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => lines.Enqueue($"{formatter(state, exception)} {exception} "
                + string.Join(' ', state as IEnumerable<KeyValuePair<string, object?>> ?? []));

        public void Dispose()
        {
        }
    }
}
