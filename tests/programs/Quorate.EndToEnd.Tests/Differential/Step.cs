using Google.Protobuf;
using Grpc.Core;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>One request as both servers get it. The answer is text without what may differ: ids, terms, times.</summary>
internal sealed record Step(string Request, Func<Side, Task<string>> AskAsync)
{
    /// <summary>
    /// Members of Go's release would judge it by other rules, and each kind by its own. Ours may be asked: it lets nothing into
    /// the log on which they disagree.
    /// </summary>
    public bool IsForOurs { get; init; }

    public static Step Of<TRequest, TResponse>(string? user, TRequest request,
        Func<Side, TRequest, CallOptions, AsyncUnaryCall<TResponse>> call)
        where TRequest : IMessage
        where TResponse : IMessage =>
        new($"{user ?? "-"}: {request.Descriptor.Name} {request}", async side =>
            Answers.Text(await call(side, request, side.As(user))));

    /// <summary>The answer, or the error with its code and text.</summary>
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
