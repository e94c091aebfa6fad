using System.Text.Json;
using Quorate.Client.Json;

namespace Quorate.Client.Tests;

/// <summary>Tests the short ways to write keys, JSON values and connection strings.</summary>
public sealed class ShorthandTests
{
    [Fact]
    public async Task The_key_of_a_pair_and_UTF8_literals_serve_as_keys()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        long written = await client.PutAsync("k"u8, "v"u8);
        EtcdPair pair = (await client.GetAsync("k"u8.ToArray()))!;

        Assert.Equal(1, await client.DeleteAsync(pair.Key));
        Assert.Equal(0, await client.DeleteAsync("k"u8));
        WatchBatch first = await client.WatchAsync(pair.Key, new WatchOptions { StartRevision = written }).FirstAsync();
        Assert.Equal(pair, first.Events[0].Pair);
    }

    [Fact]
    public async Task The_JSON_methods_take_options_or_nothing()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        var snake = new JsonSerializerOptions { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower };
        var shop = new Shop(IsOpen: true);

        await client.PutJsonAsync("plain", shop);
        await client.PutJsonAsync("snake", shop, snake);
        await client.PutAsync("camel", """{ "isOpen": true }""");

        Assert.Equal("""{"IsOpen":true}""", (await client.GetAsync("plain"))!.ValueText);
        Assert.Equal("""{"is_open":true}""", (await client.GetAsync("snake"))!.ValueText);
        Assert.Equal(shop, (await client.GetJsonAsync<Shop>("snake", snake))!.Value);
        Assert.Equal(shop, (await client.GetJsonAsync<Shop>("camel"))!.Value);
    }

    [Theory]
    [InlineData("Host=a:2379;Username=app")]
    [InlineData("username=app; endpoint=a:2379")]
    public void A_connection_string_takes_the_names_of_other_libraries(string text)
    {
        EtcdClientOptions options = EtcdClientOptions.Parse(text);
        Assert.Equal(("a:2379", "app"), (Assert.Single(options.Endpoints), options.User));
    }

    [Fact]
    public void A_host_alone_is_a_connection_string()
    {
        using var client = new EtcdClient("Host=127.0.0.1:1");
        Assert.Equal(["127.0.0.1:1"], client.Options.Endpoints);
    }

    private sealed record Shop(bool IsOpen);
}
