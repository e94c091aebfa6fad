namespace Quorate.CommandLine.Tests;

/// <summary>Endpoints in the forms that people and templates give them.</summary>
public sealed class EndpointListTests
{
    [Theory]
    [InlineData("127.0.0.1:2379", "127.0.0.1:2379")]
    [InlineData(":2379", "127.0.0.1:2379")]
    [InlineData("http://:2379", "http://127.0.0.1:2379")]
    [InlineData("etcd0", "etcd0:2379")]
    [InlineData("https://etcd.example.com", "https://etcd.example.com")]
    [InlineData("HTTPS://a:2379/", "https://a:2379/")]
    [InlineData("a:1,b:2", "a:1 b:2")]
    [InlineData(" a:1 , b:2,", "a:1 b:2")]
    [InlineData("a:1;b:2\nc:3", "a:1 b:2 c:3")]
    [InlineData("[a:1,b:2]", "a:1 b:2")]
    [InlineData("[\"http://a:1\", \"http://b:2\"]", "http://a:1 http://b:2")]
    [InlineData("'a:1,b:2'", "a:1 b:2")]
    [InlineData("\"a:1\",\"b:2\"", "a:1 b:2")]
    [InlineData("[::1]:2379", "[::1]:2379")]
    [InlineData("[::1]", "[::1]:2379")]
    [InlineData("::1", "[::1]:2379")]
    [InlineData("::1:2379", "[::1]:2379")]
    [InlineData("2001:db8::5:2379,a:1", "[2001:db8::5]:2379 a:1")]
    [InlineData("2001:db8::5", "[2001:db8::5]:2379")]
    [InlineData("http://::1:2379", "http://[::1]:2379")]
    [InlineData("[[::1]:2379,[::2]:2379]", "[::1]:2379 [::2]:2379")]
    [InlineData("unix:///run/etcd.sock", "unix:///run/etcd.sock")]
    [InlineData("", "")]
    public void What_is_meant_is_understood(string typed, string expected) =>
        Assert.Equal(expected, string.Join(' ', EndpointList.Parse(typed)));

    [Theory]
    [InlineData("${IP}:2379", "${IP}, which was not replaced")]
    [InlineData("http://$HOST:2379", "$HOST, which was not replaced")]
    [InlineData("https://{{ ip }}:2379", "{{ ip }}, which was not replaced")]
    [InlineData("<ip>:2379", "<ip>, which was not replaced")]
    [InlineData("ftp://a:1", "the scheme must be http, https, unix or unixs")]
    [InlineData("a:1:2", "more than one colon")]
    [InlineData("a:port", "\"port\" is no port")]
    [InlineData("a:0", "\"0\" is no port")]
    [InlineData("a:70000", "from 1 to 65535")]
    [InlineData("a!b:1", "\"a!b\" is neither a host name nor an address")]
    public void What_cannot_be_one_has_its_cause_named(string typed, string cause)
    {
        CommandException error = Assert.Throws<CommandException>(() => EndpointList.Parse(typed));
        Assert.Equal(ExitCodes.BadArguments, error.ExitCode);
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', error.Message);
    }
}
