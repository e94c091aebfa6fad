using Microsoft.Extensions.Configuration;
using Quorate.Client.Connections;

namespace Quorate.Client.Tests;

/// <summary>Options from configurations, connection strings and URLs.</summary>
public sealed class OptionsTests
{
    [Fact]
    public async Task Endpoints_bound_from_IConfiguration_replace_the_default_endpoint()
    {
        IConfigurationRoot configuration = new ConfigurationBuilder().AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["Etcd:Endpoints:0"] = "http://a:1",
            ["Etcd:Endpoints:1"] = "http://b:2",
            ["Etcd:CallTimeout"] = "00:00:07",
            ["Other:User"] = "app",
        }).Build();
        EtcdClientOptions options = configuration.GetSection("Etcd").Get<EtcdClientOptions>()!;
        Assert.Equal(["http://a:1", "http://b:2"], options.Endpoints);
        Assert.Equal(TimeSpan.FromSeconds(7), options.CallTimeout);
        var bound = new EtcdClientOptions();
        configuration.GetSection("Etcd").Bind(bound);
        Assert.Equal(["http://a:1", "http://b:2"], bound.Endpoints);
        await using var usual = new EtcdClient(configuration.GetSection("Other").Get<EtcdClientOptions>()!);
        Assert.Equal(["http://127.0.0.1:2379"], usual.Options.Endpoints);
    }

    /// <summary>Also checks that an empty list of endpoints is rejected.</summary>
    [Fact]
    public async Task A_client_uses_the_default_endpoint_if_the_Endpoints_option_is_not_set()
    {
        await using var client = new EtcdClient(new EtcdClientOptions());
        Assert.Equal(["http://127.0.0.1:2379"], client.Options.Endpoints);
        Assert.Throws<ArgumentException>(() => new EtcdClient(new EtcdClientOptions { Endpoints = [] }));
        Assert.Throws<ArgumentException>(() => new EtcdClient(""));
    }

    [Fact]
    public async Task A_connection_string_sets_endpoints_and_options()
    {
        await using var client = new EtcdClient(
            "http://a:1, http://b:2;User=app;password=\"semi;colon\";callTimeout=1500ms;balancing=sticky;waitsForMember=true");
        EtcdClientOptions options = client.Options;
        Assert.Equal(["http://a:1", "http://b:2"], options.Endpoints);
        Assert.Equal(("app", "semi;colon", TimeSpan.FromSeconds(1.5), Balancing.Sticky, true),
            (options.User, options.Password, options.CallTimeout, options.Balancing, options.WaitsForMember));
        Assert.Equal("example.org", EtcdClientOptions.Parse("discoveryDomain=example.org").DiscoveryDomain);
        Assert.DoesNotContain("semi", options.ToString());
    }

    /// <summary>The parser of ADO.NET, whose conventions apply, confirms each expected value.</summary>
    [Theory]
    [InlineData("'/pay/'", "/pay/")]
    [InlineData(" \"/pay/\" ", "/pay/")]
    [InlineData("' a;b=c '", " a;b=c ")]
    [InlineData("'it''s \"\"'", "it's \"\"")]
    [InlineData("\"5\"\" ''\"", "5\" ''")]
    [InlineData("a\"b", "a\"b")]
    [InlineData(" it's a=b ", "it's a=b")]
    public void A_value_is_quoted_as_in_other_connection_strings(string written, string value)
    {
        string settings = $"namespace={written};;user = app;";
        EtcdClientOptions options = EtcdClientOptions.Parse($"http://a:1;{settings}");

        Assert.Equal((value, "app"), (options.Namespace, options.User));
        Assert.Equal(value, new System.Data.Common.DbConnectionStringBuilder { ConnectionString = settings }["namespace"]);
    }

    [Theory]
    [InlineData("\"http://a:1;user=app;password=secret\"")]
    [InlineData("'http://a:1;user=app;password=\"secret\"'\r\n")]
    [InlineData("'http://a:1';user=app;password=secret")]
    [InlineData("\"http://app:secret@a:1\"")]
    public async Task Quotes_around_a_connection_string_or_its_endpoints_are_dropped(string text)
    {
        await using var client = new EtcdClient(text);
        Assert.Equal(("http://a:1", "secret"), (Assert.Single(client.Options.Endpoints), client.Options.Password));
    }

    [Theory]
    [InlineData("\"http://a:1;user=app;password=secret", "quotation mark")]
    [InlineData("\"http://a:1;user=app;password=\"secret\"\"", "quotation mark")]
    [InlineData("http://a:1;password='secret", "quotation mark")]
    [InlineData("http://a:1;password='my'secret", "quotation mark")]
    [InlineData("http://a:1,user=app,password=secret", "semicolon")]
    [InlineData("http://a:1 password=secret", "semicolon")]
    [InlineData("http://a:1;password:secret==", "name=value")]
    public void The_error_for_a_malformed_connection_string_omits_the_password(string text, string reason)
    {
        ArgumentException error = Assert.Throws<ArgumentException>(() => new EtcdClient(text));
        Assert.Contains(reason, error.Message);
        Assert.DoesNotContain("secret", error.Message);
    }

    [Theory]
    [InlineData("http://a:1;usr=app", "no setting \"usr\"")]
    [InlineData("http://a:1;callTimeout=soon", "\"callTimeout\" of the connection string must be a time")]
    [InlineData("http://a:1;callTimeout=-2s", "\"callTimeout\"")]
    [InlineData("http://a:1;connectTimeout=1e300", "\"connectTimeout\"")]
    [InlineData("http://a:1;balancing=7", "RoundRobin or Sticky")]
    [InlineData("http://a:1;waitsForMember=yes", "true or false")]
    [InlineData("http://a:1;app", "name=value")]
    public void An_invalid_connection_string_is_rejected_with_the_reason(string text, string reason) =>
        Assert.Contains(reason, Assert.Throws<ArgumentException>(() => EtcdClientOptions.Parse(text)).Message);

    /// <summary>Also checks that a connect timeout of zero is rejected.</summary>
    [Fact]
    public async Task A_client_accepts_infinite_timeouts()
    {
        await using TestMember member = await TestMember.StartAsync();
        foreach (TimeSpan time in (TimeSpan[])[Timeout.InfiniteTimeSpan, TimeSpan.MaxValue])
        {
            await using var client = new EtcdClient(new EtcdClientOptions
            {
                Endpoints = [member.Endpoint],
                CallTimeout = time,
                ConnectTimeout = time,
            });
            Assert.True(await client.PutAsync("k", "v") > 0);
        }

        Assert.Throws<ArgumentException>(() => new EtcdClient(new EtcdClientOptions { ConnectTimeout = TimeSpan.Zero }));
    }

    [Theory]
    [InlineData("localhost", "http://localhost:2379/")]
    [InlineData("127.0.0.1", "http://127.0.0.1:2379/")]
    [InlineData("[::1]", "http://[::1]:2379/")]
    [InlineData("localhost:1", "http://localhost:1/")]
    [InlineData("http://127.0.0.1", "http://127.0.0.1/")]
    public async Task An_endpoint_without_scheme_and_port_uses_port_2379(string endpoint, string url) => Assert.Equal(url,
        (await new EndpointResolver(new EtcdClientOptions()).ResolveAsync(endpoint, default))[0].Uri.ToString());

    [Fact]
    public async Task A_client_moves_credentials_from_an_endpoint_URL_to_its_User_and_Password_options()
    {
        await using var client = new EtcdClient("http://app:p%40ss@127.0.0.1:1", "http://127.0.0.1:2");
        Assert.Equal(("app", "p@ss"), (client.Options.User, client.Options.Password));
        Assert.Equal(["http://127.0.0.1:1", "http://127.0.0.1:2"], client.Options.Endpoints);
        Assert.DoesNotContain("ss", new EtcdClientOptions { Endpoints = ["http://app:ss@127.0.0.1:1"] }.ToString());
        Assert.Throws<ArgumentException>(() => new EtcdClient("http://one@a:1", "http://two@b:2"));
        Assert.Throws<ArgumentException>(() => new EtcdClient(
            new EtcdClientOptions { Endpoints = ["http://one@a:1"], User = "two" }));
    }

    [Theory]
    [InlineData("http://app:secret/secret@a:1")]
    [InlineData("http://app:1234/secret@a:1")]
    [InlineData("http://app:secret,secret@a:1")]
    [InlineData("http://b:2,app:secret,secret,secret@a:1")]
    [InlineData("http://app:secret;secret=secret@a:1")]
    [InlineData("http://app:secret@secret/secret@a:1")]
    [InlineData("http://app:secret@a:port")]
    [InlineData("http://app:1234,secret@a:1")]
    [InlineData("http://app:secret@secret,secret@a:1")]
    public void Neither_an_error_nor_the_options_show_a_part_of_a_password_that_breaks_its_URL(string text)
    {
        var options = new EtcdClientOptions { Endpoints = text.Split(',', ';') };

        Assert.All([Assert.Throws<ArgumentException>(() => new EtcdClient(text)),
            Assert.Throws<ArgumentException>(() => new EtcdClient(options))], error =>
            {
                Assert.Contains("%2F", error.Message);
                Assert.DoesNotContain("secret", error.ToString());
            });
        Assert.DoesNotContain("secret", options.ToString());
    }

    [Theory]
    [InlineData("http://app:1234;secret=x@host")]
    [InlineData("http://app:1234;secret=x;y@host;callTimeout=2s")]
    public void A_part_of_a_password_is_not_shown_as_an_unknown_setting(string text) =>
        Assert.DoesNotContain("secret", Assert.Throws<ArgumentException>(() => new EtcdClient(text)).ToString());

    [Theory]
    [InlineData("http://app:a%2Fb%2Cc%3B@a:1", "a/b,c;")]
    [InlineData("http://app:a@b?c#@a:1/,unix:@abstract", "a@b?c#")]
    [InlineData("app:p@a:1,app:p@b:2", "p")]
    [InlineData("http://a:1,http://app:p@b:2", "p")]
    [InlineData("http://a:1;user=app;password=a/b,c@d", "a/b,c@d")]
    public async Task A_password_may_have_any_character(string text, string password)
    {
        await using var client = new EtcdClient(text);
        Assert.Equal(password, client.Options.Password);
    }

    /// <summary>Also checks the format of ToString.</summary>
    [Fact]
    public void Two_EtcdPairs_are_equal_if_they_have_the_same_content()
    {
        EtcdPair one = new("k"u8.ToArray(), "v"u8.ToArray(), 2, 3, 2, 0),
            same = one with { Key = "k"u8.ToArray(), Value = "v"u8.ToArray() };
        Assert.Equal(one, same);
        Assert.Equal(one.GetHashCode(), same.GetHashCode());
        Assert.NotEqual(one, one with { Value = "w"u8.ToArray() });
        Assert.Equal("k = v (revision 3, version 2)", one.ToString());
        Assert.Equal("0x00FF = v (revision 3, version 2, lease 1f)",
            (one with { Key = new byte[] { 0, 255 }, Lease = 31 }).ToString());
    }
}
