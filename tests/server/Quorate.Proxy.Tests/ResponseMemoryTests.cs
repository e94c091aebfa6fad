using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

/// <summary>The proxy reads a response from a member only when the proxy's memory budget has room for that response.</summary>
public sealed class ResponseMemoryTests
{
    private const int Budget = 32 << 20;

    private readonly Accounts _accounts = new(FairScheduler.Shared, new MemoryBudget(Budget, new FakeTimeProvider()));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Also checks that a small response does not wait.</summary>
    [Fact]
    public async Task A_large_response_waits_until_an_earlier_response_frees_its_memory()
    {
        Account account = _accounts.Create();
        using ResponseMemory first = new(account, Cancellation), second = new(account, Cancellation);
        using var third = new ResponseMemory(account, Cancellation);
        await ReceiveAsync(first, 10 << 20);
        Task waiting = ReceiveAsync(second, 10 << 20);
        Assert.Null(await ReceiveAsync(third, 100));
        Assert.False(waiting.IsCompleted);
        first.Release();
        await waiting;
        Assert.Equal(Budget * 2 / 5, _accounts.Budget.Used);
    }

    [Fact]
    public async Task The_proxy_refuses_a_response_larger_than_its_whole_memory_budget_before_reading_the_body()
    {
        using var memory = new ResponseMemory(_accounts.Create(), Cancellation);
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => ReceiveAsync(memory, Budget));
        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
    }

    /// <summary>.NET widens a window by measured times, so the test asks it for the limit that it has read.</summary>
    [Fact]
    public void The_runtime_takes_the_proxys_limit_for_the_window_of_a_stream()
    {
        Type settings = typeof(HttpClient).Assembly.GetType("System.Net.Http.GlobalHttpSettings+SocketsHttpHandler")!;

        Assert.Equal(512 << 10, settings.GetProperty("MaxHttp2StreamWindowSize")!.GetValue(null));
    }

    /// <summary>As in the proxy, this must come before the first call of the process.</summary>
    [ModuleInitializer]
    internal static void LimitWindows() => UpstreamWindowSizes.LimitGrowth();

    private static Task<byte[]?> ReceiveAsync(ResponseMemory memory, int size) =>
        memory.TryReceiveAsync(new MemoryStream(new byte[size]), size, Cancellation);
}
