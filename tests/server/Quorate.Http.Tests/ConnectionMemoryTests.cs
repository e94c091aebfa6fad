using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Tests.Pooling;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>The heap plan knows the memory that a connection keeps between calls.</summary>
[AuditsArrayPool]
public sealed class ConnectionMemoryTests : CallTestBase
{
    private readonly HeapPlan _plan = new(() => 96 << 20);

    public ConnectionMemoryTests()
    {
        ConnectionLimit = new("client", new(_plan), long.MaxValue, new EtcdLog(LogLevel.Error, (_, _, _) => { }));
        ConnectionLimit.Memory.Join(_plan, open: () => 0);
    }

    [Fact]
    public async Task A_header_table_counts_until_the_connection_ends()
    {
        await BeginAsync();
        for (uint stream = 1; stream < 100; stream += 2)
        {
            byte[] indexedUserAgent = [0x7a, 86, .. Enumerable.Repeat((byte)'a', 86)];
            await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, stream, [.. Head(Put), .. indexedUserAgent]);
            await SendBodyAsync(stream, Message(new Protocol.PutRequest()));
            Assert.Contains(StatusOk, await TrailersAsync(stream));
        }

        Assert.Equal(HpackDecoder.MaxBytes, _plan.ClientBytes);
        await Client.DisposeAsync();
        Assert.Equal(0, _plan.ClientBytes);
    }

    [Theory]
    [InlineData(256 << 20, false)]
    [InlineData(64 << 10, true)]
    public async Task A_client_with_a_small_share_is_asked_to_use_a_small_header_table(long budget, bool isAsked)
    {
        Accounts = new(budget);
        await BeginAsync();

        byte[] settings = (await NextAsync(FrameType.Settings)).Payload;

        Assert.Equal(isAsked, settings is [.., 0, (byte)Http2Setting.HeaderTableSize, 0, 0, 4, 0]);
    }

    [Theory]
    [InlineData(256 << 20, 5000, true)]
    [InlineData(128 << 10, 1000, true)]
    [InlineData(128 << 10, 5000, false)]
    public async Task A_buffer_counts_and_is_kept_unless_it_exceeds_its_share_in_a_crowd(long budget, int open, bool isKept)
    {
        Parallel.For(0, open, _ => ConnectionLimit!.Enter());
        Accounts = new(budget);
        await BeginAsync();
        byte[] unknown = Frame((FrameType)0xee, 0, 0, new byte[Http2Frame.MaxPayload]);
        await Client.SendAsync(unknown[..^1]);
        await Eventually.HoldsAsync(() => _plan.ClientBytes >= 15 << 10);
        long grown = _plan.ClientBytes;

        await Client.SendAsync(unknown[^1..]);
        await PutAsync(1);
        await PutAsync(3);

        Assert.Equal(isKept ? grown : 0, _plan.ClientBytes, tolerance: 1024.0);
    }
}
