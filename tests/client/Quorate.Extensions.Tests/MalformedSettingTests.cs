using Microsoft.Extensions.Configuration;
using Quorate.Extensions.Configuration;

namespace Quorate.Extensions.Tests;

/// <summary>A typing error in a JSON value must not silently erase settings.</summary>
public sealed class MalformedSettingTests
{
    private const string Good = """{ "RequireLogin": true }""";

    private readonly RecordingLogs _logs = new();

    private int Errors => _logs.Lines.Count(line => line.StartsWith("Error: The value of s/Shop ", StringComparison.Ordinal));

    [Theory]
    [InlineData("""{ "RequireLogin": false """, "True", 1)]
    [InlineData(""" "RequireLogin": false }""", "True", 1)]
    [InlineData("{ 'RequireLogin': false }", "True", 1)]
    [InlineData("\uFEFF{ \"RequireLogin\": false }\r\n", "False", 0)]
    [InlineData("// note\n{ \"RequireLogin\": false", "True", 1)]
    [InlineData("""'{ "RequireLogin": false }'""", "True", 1)]
    [InlineData(""" "RequireLogin": false""", "True", 1)]
    [InlineData("", "True", 1)]
    [InlineData("closed", null, 0)]
    public async Task A_malformed_value_is_logged_once_and_leaves_the_last_good_one(string value, string? expected, int errors)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("s/Shop", Good);
        using ConfigurationRoot settings = Load(etcd);
        await etcd.Client.PutAsync("s/Shop", value);
        foreach (string mark in (string[])["1", "2"])
        {
            await etcd.Client.PutAsync("s/Mark", mark);
            await Eventually.HoldsAsync(() => settings["Mark"] == mark);
        }

        Assert.Equal((expected, errors), (settings["Shop:RequireLogin"], Errors));
        await etcd.Client.DeleteAsync("s/Shop");
        await Eventually.HoldsAsync(() => !settings.GetSection("Shop").Exists());
    }

    [Theory]
    [InlineData("""{ "RequireLogin": true """)]
    [InlineData("""{ "RequireLogin": true "Minutes": 5 }""")]
    [InlineData(""" "RequireLogin": true }""")]
    [InlineData("{ 'RequireLogin': true }")]
    [InlineData("""'{ "RequireLogin": true }'""")]
    [InlineData("""[ { "RequireLogin": true } """)]
    [InlineData("""/* note */ { /* note */ "RequireLogin": tru }""")]
    [InlineData("{RequireLogin: true}")]
    [InlineData("'{Mode:strict,RequireLogin:true}'")]
    [InlineData("{ Limits: { Minutes: 5 } }")]
    [InlineData("""{ RequireLogin": true }""")]
    [InlineData("""{\"RequireLogin\": true}""")]
    [InlineData("{ “RequireLogin”: true }")]
    public async Task At_the_first_load_a_malformed_value_fails_unless_the_source_is_optional(string value)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("s/Shop", value);
        await etcd.Client.PutAsync("s/Mark", "1");

        Assert.Equal("the settings s/ cannot be read: malformed JSON in s/Shop (line 1)",
            Assert.Throws<InvalidDataException>(() => Load(etcd)).Message);

        using ConfigurationRoot settings = Load(etcd, source => source.Optional = true);
        Assert.Equal((false, "1"), (settings.GetSection("Shop").Exists(), settings["Mark"]));
        await etcd.Client.PutAsync("s/Shop", Good);
        await Eventually.HoldsAsync(() => settings["Shop:RequireLogin"] == "True");
    }

    [Theory]
    [InlineData("[{Timestamp}] {Message}")]
    [InlineData("'{Name}' logged in from {Address}")]
    [InlineData("\"{Name}\": {Message}")]
    [InlineData("\"Hello\" to {Name}")]
    [InlineData("{Timestamp:'at' HH:mm}")]
    [InlineData("{Timestamp:ddd, HH:mm} {Count: 5}")]
    [InlineData("{Price: 0.00}")]
    [InlineData("{id:int}")]
    [InlineData("[::1]:80")]
    [InlineData("//host/share/{Name}")]
    public async Task Text_with_brackets_is_no_malformed_JSON(string value)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("s/Shop", value);
        using ConfigurationRoot settings = Load(etcd);
        Assert.Equal((value, 0), (settings["Shop"], Errors));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_state_file_supplies_the_last_valid_value(bool startsInOutage)
    {
        string file = Path.GetTempFileName();
        try
        {
            await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
            await etcd.Client.PutAsync("s/Shop", Good);
            await etcd.Client.PutAsync("s/Shopping", "old");
            Load(etcd, source => source.StateFile = file).Dispose();
            await etcd.Client.PutAsync("s/Shop", Good[..^1]);
            await etcd.Client.DeleteAsync("s/Shopping");
            Assert.Throws<InvalidDataException>(() => Load(etcd, source => source.StateFile = file));
            if (startsInOutage)
            {
                await etcd.StopAsync(0);
            }

            using ConfigurationRoot settings =
                Load(etcd, source => (source.StateFile, source.Optional) = (file, !startsInOutage));
            if (startsInOutage)
            {
                await etcd.StartAsync(0);
            }

            await Eventually.HoldsAsync(() => settings["Shopping"] is null);
            Assert.Equal("True", settings["Shop:RequireLogin"]);
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public async Task A_reload_on_request_keeps_the_last_valid_value_and_a_key_that_was_deleted_has_none()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("s/Shop", Good);
        using ConfigurationRoot settings = Load(etcd, source => source.ReloadOnChange = false);

        await etcd.Client.PutAsync("s/Shop", "[::1]");
        settings.Reload();
        Assert.Equal("True", settings["Shop:RequireLogin"]);

        await etcd.Client.DeleteAsync("s/Shop");
        await etcd.Client.PutAsync("s/Shop", "[::1]");
        settings.Reload();
        Assert.Equal((null, "[::1]"), (settings["Shop:RequireLogin"], settings["Shop"]));
    }

    /// <summary>Read as UTF-8, both signs are an invalid byte and a zero, so the two values would look alike.</summary>
    [Theory]
    [InlineData("""{ "Sign": "£" }""", "Shop:Sign")]
    [InlineData("£", "Shop")]
    public async Task A_value_in_UTF16_is_read_and_so_is_its_change(string value, string name)
    {
        static byte[] Saved(string text) => System.Text.Encoding.Unicode.GetBytes($"\ufeff{text}");
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("s/Shop", Saved(value));
        using ConfigurationRoot settings = Load(etcd);
        Assert.Equal("£", settings[name]);

        await etcd.Client.PutAsync("s/Shop", Saved(value.Replace('£', '¥')));
        await etcd.Client.PutAsync("s/Mark", "1");
        await Eventually.HoldsAsync(() => settings["Mark"] == "1");

        Assert.Equal("¥", settings[name]);
    }

    private ConfigurationRoot Load(EtcdTestCluster etcd, Action<EtcdConfigurationSource>? configure = null) =>
        (ConfigurationRoot)new ConfigurationBuilder().AddEtcd("s/", source =>
        {
            source.Client = etcd.Client.Options with { LoggerFactory = _logs };
            configure?.Invoke(source);
        }).Build();
}
