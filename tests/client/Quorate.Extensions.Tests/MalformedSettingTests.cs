using Microsoft.Extensions.Configuration;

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
    [InlineData("""{ "RequireLogin": true """, 1)]
    [InlineData("[{Timestamp}] {Message}", 0)]
    [InlineData("[::1]:80", 0)]
    public async Task Without_a_good_value_it_is_text_and_is_logged_if_it_resembles_JSON(string value, int errors)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("s/Shop", value);
        using ConfigurationRoot settings = Load(etcd);
        Assert.Equal((value, errors), (settings["Shop"], Errors));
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

    private ConfigurationRoot Load(EtcdTestCluster etcd) =>
        (ConfigurationRoot)new ConfigurationBuilder().AddEtcd("s/", etcd.Client.Options with { LoggerFactory = _logs }).Build();
}
