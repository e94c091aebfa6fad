using Grpc.Core;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Retries gRPC calls to a cluster whose members may be down or electing a leader.</summary>
public static class RetriedCall
{
    /// <summary>Retries a call, with a new deadline each time, while the cluster is unavailable.</summary>
    public static async Task<T> AnswerAsync<T>(Func<DateTime, AsyncUnaryCall<T>> call)
    {
        (T Answer, RpcException? Error) last = default;
        await Eventually.HoldsAsync(async () =>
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
