using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Tests.Members;

public sealed class LargeWriteThrottleTests
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(7);

    private readonly FakeTimeProvider _time = new();
    private readonly LargeWriteThrottle _throttle;

    public LargeWriteThrottleTests() => _throttle = new LargeWriteThrottle(new HeapPlan(() => 96 << 20), _time);

    [Fact]
    public async Task A_write_is_not_proposed_before_the_previous_one_has_ended_even_if_that_fails()
    {
        var slow = new TaskCompletionSource<object>();
        Task first = ProposeAsync(slow.Task), second = ProposeAsync(Task.FromResult<object>("second"));

        _time.Advance(s_timeout);
        Assert.Equal(StatusCode.ResourceExhausted, (await Assert.ThrowsAsync<EtcdException>(() => second)).Code);

        slow.SetException(EtcdErrors.NoLeader);
        await Assert.ThrowsAsync<EtcdException>(() => first);
        Assert.Equal("third", await ProposeAsync(Task.FromResult<object>("third")));
    }

    private Task<object> ProposeAsync(Task<object> result) =>
        _throttle.ProposeAsync(8 << 20, peers: 2, () => new(result), s_timeout, CancellationToken.None).AsTask();
}
