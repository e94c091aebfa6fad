using Grpc.Core;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Polls until another process has reached an expected state.</summary>
public static class Eventually
{
    /// <summary>Polls until the condition holds. After the timeout it fails with the given description.</summary>
    public static async Task HoldsAsync(Func<Task<bool>> condition, Func<string> describe, int seconds = 60)
    {
        long deadline = Environment.TickCount64 + (seconds * 1000L);
        while (true)
        {
            if (await condition())
            {
                return;
            }

            Assert.True(Environment.TickCount64 < deadline, $"after {seconds} s the condition is still false: {describe()}");
            await Task.Delay(50);
        }
    }

    /// <summary>Retries a call, with a new deadline each time, while the cluster is unavailable.</summary>
    public static async Task<T> AnswerAsync<T>(Func<DateTime, AsyncUnaryCall<T>> call)
    {
        (T Answer, RpcException? Error) last = default;
        await HoldsAsync(async () =>
        {
            try
            {
                last = (await call(Connection.Within(10)), null);
            }
            catch (RpcException error) when (error.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
            {
                last.Error = error;
            }

            return last.Error is null;
        }, () => $"no answer: {last.Error?.Status}");
        return last.Answer;
    }
}
