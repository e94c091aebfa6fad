using System.Text;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;

namespace Quorate.Proxy.Api;

/// <summary>
/// Forwards calls to the members, with the client's own authentication token and deadline. Their responses count in the memory
/// budget.
/// </summary>
internal sealed class Upstream(EtcdClient client, Accounts accounts)
{
    private const string LostResponseText =
        "etcdserver: the proxy has no memory for the response; the request may have been done";

    private static readonly string[] s_forwarded = ["token", "authorization", "hasleader", "client-api-version"];

    public EtcdClient Client => client;

    /// <param name="isRead">Whether the call has no side effects, so that it can be repeated at another member.</param>
    public async Task<T> CallAsync<T>(ServerCallContext context, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call,
        bool isRead = false)
    {
        TimeSpan? limit = context.Deadline == DateTime.MaxValue ? null : context.Deadline - DateTime.UtcNow;
        Metadata headers = HeadersOf(context);
        ResponseMemory memory = ResponseMemory.Current = new ResponseMemory(AccountOf(context), context.CancellationToken);
        try
        {
            (context as GrpcCall)?.Prepay(memory);
            T response = await client.CallAsync((calls, options) => call(calls, options.WithHeaders(headers)), isRead,
                memory.Token, limit).ConfigureAwait(false);
            (context as GrpcCall)?.HasWritten |= !isRead;
            return response;
        }
        catch (Exception) when (memory.WasEvicted)
        {
            throw isRead ? Shortage.Error() : new RpcException(new Status(StatusCode.ResourceExhausted, LostResponseText));
        }
        catch (EtcdException error)
        {
            throw ToClient(new Status(error.Code, error.Message), error.Advice);
        }
    }

    /// <summary>Forwards all responses of a stream until it ends.</summary>
    /// <param name="observe">Is called with each response before it is forwarded.</param>
    public async Task StreamAsync<T>(ServerCallContext context, IServerStreamWriter<T> responses,
        Func<CallInvoker, CallOptions, AsyncServerStreamingCall<T>> call, Action<T>? observe = null)
    {
        Metadata headers = HeadersOf(context);
        using ResponseMemory memory = ResponseMemory.Current = new ResponseMemory(AccountOf(context), context.CancellationToken);
        (context as ClientCall)?.Progressed += memory.Touch;
        try
        {
            using AsyncServerStreamingCall<T> stream = await client.OpenAsync((calls, options) =>
                call(calls, options.WithHeaders(headers)), memory.Token).ConfigureAwait(false);
            while (await stream.ResponseStream.MoveNext(memory.Token).ConfigureAwait(false))
            {
                observe?.Invoke(stream.ResponseStream.Current);

                // While the client is slow, the encoded response is counted, and so is what the member sends meanwhile.
                memory.Release();
                Task writing = responses.WriteAsync(stream.ResponseStream.Current);
                if (!writing.IsCompleted)
                {
                    memory.HoldWindow();
                }

                await writing.ConfigureAwait(false);
                memory.Release();
            }
        }
        catch (Exception) when (memory.WasEvicted)
        {
            throw Shortage.Error();
        }
        catch (RpcException error)
        {
            // Return the member's error. The client library adds details that concern only the proxy.
            throw ToClient(new Status(error.StatusCode, error.Status.Detail), CallFailure.AdviceOf(error));
        }
    }

    /// <summary>Returns the account that a call is charged to. The proxy cannot verify tokens, so users have none.</summary>
    public Account AccountOf(ServerCallContext context) => (context as ClientCall)?.Account ?? accounts.Create();

    private static RpcException ToClient(Status status, string? advice) => new(status,
        advice is null ? Metadata.Empty : new Metadata { { EtcdException.AdviceTrailer, Encoding.UTF8.GetBytes(advice) } });

    /// <summary>Returns the headers of the client that the members need.</summary>
    public static Metadata HeadersOf(ServerCallContext context)
    {
        var headers = new Metadata();
        foreach (string name in s_forwarded)
        {
            if (context.RequestHeaders.GetValue(name) is { } value)
            {
                headers.Add(name, value);
            }
        }

        return headers;
    }

    /// <summary>
    /// Identifies the client's user. Only calls of the same user may share results, because others have other permissions.
    /// </summary>
    public static string CallerOf(ServerCallContext context) =>
        context.RequestHeaders.GetValue("token") ?? context.RequestHeaders.GetValue("authorization") ?? "";
}
