using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

public sealed class WideWindowConnectionPoolTests
{
    private static readonly RangeRequest s_list = new() { RangeEnd = ByteString.CopyFromUtf8("z") };

    private readonly Accounts _accounts =
        new(FairScheduler.Shared, new MemoryBudget(16 * UpstreamWindowSizes.Wide, new FakeTimeProvider()));

    private WideWindowConnectionPool Lane => field ??= new WideWindowConnectionPool(client: null!, _accounts.Create());

    [Fact]
    public void A_wide_window_may_exceed_the_limit_of_growth()
    {
        using var handler = new SocketsHttpHandler();
        Assert.Equal(4 << 20, handler.WithWindow(UpstreamWindowSizes.Wide).InitialHttp2StreamWindowSize);
    }

    [Fact]
    public void Windows_count_in_the_budget_and_single_keys_leave_room_for_lists()
    {
        Assert.Null(Lane.TryEnter(new TxnRequest { Success = { new RequestOp { RequestPut = new() } } }));
        using (Lane.TryEnter(new RangeRequest()))
        {
            Assert.Null(Lane.TryEnter(new RangeRequest()));
            using IDisposable? list = Lane.TryEnter(new TxnRequest { Failure = { new RequestOp { RequestRange = s_list } } });
            Assert.Null(Lane.TryEnter(s_list));
            Assert.Equal(2 * UpstreamWindowSizes.Wide, _accounts.Budget.Used);
        }

        Assert.Equal(0, _accounts.Budget.Used);
    }

    [Fact]
    public void No_window_is_reserved_while_memory_is_short()
    {
        for (int caller = 0; caller < 12; caller++)
        {
            Assert.True(_accounts.Create().Reserve(evict: null).TryAdd(UpstreamWindowSizes.Wide));
        }

        Assert.Null(Lane.TryEnter(s_list));
    }
}
