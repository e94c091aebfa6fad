using Google.Protobuf;
using Grpc.Core;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// A request that is sent to both Quorate and Go etcd. Each response is returned as text without IDs, Raft terms and times.
/// </summary>
internal sealed record Step(string Request, Func<Side, Task<string>> AskAsync)
{
    /// <summary>
    /// Whether this request must be sent to the Quorate member in a cluster of Go etcd and Quorate members. Quorate answers it
    /// without proposing it to Raft. Go etcd would propose it, and the two members would then apply it differently.
    /// </summary>
    public bool IsOnlyForQuorate { get; init; }

    public static Step Of<TRequest, TResponse>(string? user, TRequest request,
        Func<Side, TRequest, CallOptions, AsyncUnaryCall<TResponse>> call)
        where TRequest : IMessage
        where TResponse : IMessage =>
        new($"{user ?? "-"}: {request.Descriptor.Name} {request}", async side =>
            Answers.Text(await call(side, side.Adapt(request), side.As(user))));

    /// <summary>Sends the request, and returns the response or the error's code and message.</summary>
    public async Task<string> RunAsync(Side side)
    {
        try
        {
            return await AskAsync(side);
        }
        catch (RpcException error)
        {
            return $"error {(int)error.StatusCode} {error.Status.Detail}";
        }
    }
}
