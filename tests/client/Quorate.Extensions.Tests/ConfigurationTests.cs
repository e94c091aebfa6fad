using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Primitives;

namespace Quorate.Extensions.Tests;

/// <summary>
/// Tests the configuration provider that reads settings from etcd keys.
/// Also tests how the etcd client's options are bound from IConfiguration.
/// </summary>
public sealed class ConfigurationTests
{
    /// <summary>Also checks that deleting a key reloads the configuration.</summary>
    [Fact]
    public async Task Etcd_keys_under_the_prefix_passed_to_AddEtcd_become_IConfiguration_settings()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("app/Greeting", "hello");
        await etcd.Client.PutAsync("app/Logging/LogLevel:Default", "Debug");
        await etcd.Client.PutAsync("app/Shop", """{ "Open": true, "Days": ["Mon", "Tue"], "Owner": null }""");
        await etcd.Client.PutAsync("app/Braces", "{ no json");
        await etcd.Client.PutAsync("application/Greeting", "another program's");
        var manager = new ConfigurationManager();
        manager.AddInMemoryCollection([new("ConnectionStrings:etcd", string.Join(',', etcd.Endpoints)),
            new("Greeting", "before")]);
        manager.AddEtcd("app");
        using IDisposable closing = manager;
        Assert.Equal(("hello", "Debug", "True", "Tue", "{ no json"), (manager["Greeting"], manager["logging:loglevel:default"],
            manager["Shop:Open"], manager["Shop:Days:1"], manager["Braces"]));
        Assert.Null(manager["lication:Greeting"]);
        var reloaded = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using IDisposable listening = ChangeToken.OnChange(((IConfiguration)manager).GetReloadToken, () =>
            reloaded.TrySetResult());
        await etcd.Client.DeleteAsync("app/Greeting");
        await reloaded.Task.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Equal("before", manager["Greeting"]);
    }

    [Fact]
    public async Task A_setting_comes_from_the_program_until_the_next_change_and_otherwise_from_the_last_key_that_has_it()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("app/Shop", """{ "Open": "json", "Days": [] }""");
        await etcd.Client.PutAsync("app/shop/open", "key");
        using var manager = new ConfigurationManager();
        manager.AddEtcd("app/", Patient.Options with { Endpoints = etcd.Endpoints });
        Assert.Equal("key", manager["Shop:Open"]);
        Assert.Equal(["days", "open"], manager.GetSection("SHOP").GetChildren().Select(each => each.Key.ToLowerInvariant()));
        Assert.Equal("", manager["Shop:Days"]);

        manager["Shop:Open"] = "program";
        Assert.Equal("program", manager["shop:open"]);
        await etcd.Client.DeleteAsync("app/shop/open");

        await Eventually.HoldsAsync(() => manager["Shop:Open"] == "json");
    }

    [Fact]
    public async Task Settings_are_loaded_from_a_local_cache_file_until_the_cluster_is_reachable()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        string folder = Directory.CreateTempSubdirectory("quorate-state-").FullName;
        string file = Path.Combine(folder, "settings.json");
        EtcdClientOptions client = etcd.Client.Options;
        void Configure(Configuration.EtcdConfigurationSource source) => (source.Client, source.StateFile) = (client, file);
        await File.WriteAllTextAsync(file, """{ "Greeting": "deleted since" }""");
        using (new ConfigurationBuilder().AddEtcd("app/", Configure).Build() as IDisposable)
        {
            Assert.Equal("{}", await File.ReadAllTextAsync(file));
        }

        await etcd.Client.PutAsync("app/Greeting", "hello");
        using (new ConfigurationBuilder().AddEtcd("app/", Configure).Build() as IDisposable)
        {
        }

        await etcd.StopAsync(0);
        client = client with { CallTimeout = TimeSpan.FromSeconds(1) };
        Assert.Throws<EtcdException>(() => new ConfigurationBuilder().AddEtcd("app/", client).Build());
        IConfigurationRoot known = new ConfigurationBuilder().AddEtcd("app/", Configure).Build();
        IConfigurationRoot empty = new ConfigurationBuilder().AddEtcd("app/", client, optional: true).Build();
        using (known as IDisposable)
        using (empty as IDisposable)
        {
            Assert.Equal(("hello", null), (known["Greeting"], empty["Greeting"]));
            await etcd.StartAsync(0);
            await etcd.Client.PutAsync("app/Greeting", "good day");
            await Eventually.HoldsAsync(() => (known["Greeting"], empty["Greeting"]) == ("good day", "good day"));
        }

        Directory.Delete(folder, recursive: true);
    }

    /// <summary>Also checks that the callback's failure is logged.</summary>
    [Fact]
    public async Task Settings_keep_reloading_after_a_change_callback_throws()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var logs = new RecordingLogs();
        using var settings = new ConfigurationManager();
        settings.AddEtcd("app/", etcd.Client.Options with { LoggerFactory = logs });
        int limit = 0;
        using IDisposable subscriber = ChangeToken.OnChange(((IConfiguration)settings).GetReloadToken,
            () => limit = settings.GetValue<int>("Limit"));
        await etcd.Client.PutAsync("app/Limit", "ten");
        await Eventually.HoldsAsync(() =>
            logs.Lines.Contains("Error: The reloading of the settings app/ continues, but a subscriber to changes failed"));
        await etcd.Client.PutAsync("app/HalfCharacter", """["\ud800"]""");
        await etcd.Client.PutAsync("app/Limit", "10");
        await Eventually.HoldsAsync(() => limit == 10);
    }

    [Fact]
    public async Task A_change_callback_can_dispose_the_IConfigurationRoot()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        IConfigurationRoot settings = new ConfigurationBuilder().AddEtcd("app/", etcd.Client.Options).Build();
        bool isDisposed = false;
        settings.GetReloadToken().RegisterChangeCallback(_ =>
        {
            ((IDisposable)settings).Dispose();
            isDisposed = true;
        }, null);
        await etcd.Client.PutAsync("app/Limit", "10");
        await Eventually.HoldsAsync(() => isDisposed);
    }

    [Theory]
    [InlineData("Endpoints=http://a:1", "http://a:1")]
    [InlineData("endpoints=http://a:1, http://b:2", "http://a:1 http://b:2")]
    [InlineData("Endpoints:0=http://a:1;Endpoints:1=http://b:2", "http://a:1 http://b:2")]
    [InlineData("Host=http://a:1,http://b:2", "http://a:1 http://b:2")]
    [InlineData("endpoint:0=http://a:1;endpoint:1=http://b:2", "http://a:1 http://b:2")]
    [InlineData("//=a comment;Endpoints:0=http://a:1", "http://a:1")]
    [InlineData("ConnectionString=http://a:1;Endpoints=", "http://a:1")]
    public void A_configuration_section_can_give_endpoints_as_one_value_or_as_a_list(string section, string endpoints) =>
        Assert.Equal(endpoints.Split(' '), OptionsOf(section).Endpoints);

    [Theory]
    [InlineData("Url=http://a:1", "there is no setting \"Url\"; there are connectionString, endpoints")]
    [InlineData("Host=http://a:1;Endpoints=http://b:2", "\"Endpoints\" and \"Host\" are the same setting")]
    [InlineData("Host=", "is empty")]
    [InlineData("Endpoints:0:Url=http://a:1", "\"etcd:Endpoints:0\" must be one value")]
    [InlineData("ConnectionString:0=http://a:1", "\"etcd:ConnectionString\" must be one value")]
    [InlineData("Endpoints=http://a:1;Endpoints:0=http://b:2", "both as one value and as a list")]
    [InlineData("Endpoints=", "is empty")]
    [InlineData("Endpoints=;Profile=", "is empty")]
    [InlineData("ConnectionString=", "is empty")]
    public void An_etcd_client_setting_in_IConfiguration_is_rejected_if_it_is_unknown_or_empty_or_wrongly_nested(
        string section, string message) =>
        Assert.Contains(message, Assert.Throws<InvalidOperationException>(() => OptionsOf(section)).Message);

    [Theory]
    [InlineData("etcd:Endpoints:0=http://a:1", "etcd:Endpoints=http://b:2")]
    [InlineData("etcd:Endpoints=http://a:1", "etcd:Endpoints:0=http://b:2")]
    public void Endpoints_from_a_later_configuration_provider_override_earlier_ones(
        string earlier, string later) => Assert.Equal(["http://b:2"],
        new ConfigurationBuilder().AddCommandLine([earlier]).AddCommandLine([later]).Build().GetEtcdClientOptions().Endpoints);

    [Fact]
    public void A_profile_identifies_the_cluster_beside_empty_endpoints() =>
        Assert.Equal("app.profile", OptionsOf("Endpoints=;Profile=app.profile").Profile);

    [Fact]
    public void An_empty_connection_string_is_an_error() => Assert.Throws<InvalidOperationException>(() =>
        new ConfigurationBuilder().AddCommandLine(["ConnectionStrings:etcd="]).Build().GetEtcdClientOptions());

    [Fact]
    public void Keepalive_and_message_size_options_can_be_set_in_IConfiguration_or_in_a_connection_string()
    {
        var expected = new EtcdClientOptions
        {
            KeepAliveTime = TimeSpan.FromSeconds(7),
            KeepAliveTimeout = TimeSpan.FromSeconds(8),
            KeepsIdleConnectionsAlive = true,
            MaxReceiveBytes = 1000,
            MaxSendBytes = 2000,
        };
        const string Settings = "KeepAliveTime=00:00:07;KeepAliveTimeout=00:00:08;KeepsIdleConnectionsAlive=true;"
            + "MaxReceiveBytes=1000;MaxSendBytes=2000";
        Assert.Equal(expected, OptionsOf(Settings));
        Assert.Equal(expected, EtcdClientOptions.Parse(Settings));
    }

    /// <summary>
    /// This test project uses the configuration binding source generator, so the build fails if an option cannot be bound.
    /// </summary>
    [Fact]
    public async Task Client_options_bound_from_IConfiguration_contain_only_the_configured_endpoints()
    {
        IConfiguration configuration = new ConfigurationBuilder().AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["Etcd:Endpoints:0"] = "http://a:1",
            ["Etcd:Balancing"] = "Sticky",
            ["ConnectionStrings:Etcd"] = "http://b:2;user=app;callTimeout=3s",
        }).Build();
        EtcdClientSettings settings = configuration.GetSection("Etcd").Get<EtcdClientSettings>()!;
        await using var client = new EtcdClient(settings.ToOptions());
        Assert.Equal(["http://a:1"], client.Options.Endpoints);
        EtcdClientOptions options = configuration.GetEtcdClientOptions("Etcd");
        Assert.Equal((Balancing.Sticky, "app", TimeSpan.FromSeconds(3)), (options.Balancing, options.User, options.CallTimeout));
        Assert.Equal(["http://a:1"], options.Endpoints);
        Assert.Contains("\"other\"", Assert.Throws<InvalidOperationException>(() =>
            configuration.GetEtcdClientOptions("other")).Message);
    }

    private static EtcdClientOptions OptionsOf(string section) => new ConfigurationBuilder()
        .AddCommandLine([.. section.Split(';').Select(setting => $"etcd:{setting}")]).Build().GetEtcdClientOptions();
}
