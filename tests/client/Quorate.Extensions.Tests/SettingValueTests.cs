using Microsoft.Extensions.Configuration;
using Quorate.Client.Connections;

namespace Quorate.Extensions.Tests;

/// <summary>A value means the same in a connection string and in a configuration section.</summary>
public sealed class SettingValueTests
{
    [Theory]
    [InlineData("5", 5000)]
    [InlineData("0.5", 500)]
    [InlineData("2s", 2000)]
    [InlineData("2 s", 2000)]
    [InlineData("1e3ms", 1000)]
    [InlineData("1m30s", 90_000)]
    [InlineData("1d", 86_400_000)]
    [InlineData("00:00:02.5", 2500)]
    [InlineData("1.00:00:00", 86_400_000)]
    [InlineData("-00:00:00.001", -1)]
    [InlineData("0", 0)]
    public void A_time_has_one_meaning(string text, long milliseconds)
    {
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), FromString($"memberRefresh={text}").MemberRefresh);
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), FromSection($"memberRefresh={text}").MemberRefresh);
    }

    [Fact]
    public void Each_property_of_the_settings_has_a_name_in_the_table() => Assert.Equal(
        typeof(EtcdClientSettings).GetProperties().Select(each => each.Name.ToUpperInvariant()).Order(),
        ConnectionString.Names.Append("connectionString").Select(name => name.ToUpperInvariant()).Order());

    [Fact]
    public void A_section_accepts_the_aliases_of_a_connection_string() =>
        Assert.Equal(("app", "app"), (FromString("Username=app").User, FromSection("Username=app").User));

    [Fact]
    public void A_size_may_have_a_unit()
    {
        Assert.Equal(16 << 20, FromString("maxSendBytes=16MiB").MaxSendBytes);
        Assert.Equal(16 << 20, FromSection("maxSendBytes=16MiB").MaxSendBytes);
    }

    [Fact]
    public void An_empty_time_in_a_section_keeps_the_default() =>
        Assert.Equal(TimeSpan.FromSeconds(5), FromSection("CallTimeout=").CallTimeout);

    [Theory]
    [InlineData("callTimeout=1,5s")]
    [InlineData("callTimeout=0:30")]
    [InlineData("callTimeout=24:00:00")]
    [InlineData("callTimeout=0")]
    [InlineData("maxSendBytes=1.000")]
    [InlineData("maxSendBytes=2GiB")]
    public void An_ambiguous_or_impossible_value_is_rejected(string setting)
    {
        Assert.Throws<ArgumentException>(() => FromString(setting));
        Assert.Throws<InvalidOperationException>(() => FromSection(setting));
    }

    private static EtcdClientOptions FromString(string setting) => EtcdClientOptions.Parse($"http://a:1;{setting}");

    private static EtcdClientOptions FromSection(string setting) =>
        new ConfigurationBuilder().AddCommandLine([$"etcd:{setting}"]).Build().GetEtcdClientOptions();
}
