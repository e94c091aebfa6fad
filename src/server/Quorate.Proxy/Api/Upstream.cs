using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Api;

/// <summary>
/// Forwards calls to the members, with the client's own authentication token and deadline. Their responses count in the memory
/// budget.
/// </summary>
/// <remarks>
/// A client's cancellation is passed on to the member at normal priority, although a flood of them delays other calls. If it were
/// deferred, it could release a lock that its client has meanwhile requested again.
/// </remarks>
/// <param name="mayRelay">Whether responses may pass through as bytes, because nothing in them is changed or checked.</param>
internal sealed class Upstream(EtcdClient client, Accounts accounts, bool mayRelay = false, WideWindowConnectionPool? wide = null)
{
    /// <summary>The bytes of the budget for which the <see cref="ForwardedWriteLimit"/> gets one place.</summary>
    private const int BudgetPerWrite = 48 << 10;

    private static readonly string[] s_forwarded = ["token", "authorization", "hasleader", "client-api-version"];

    private readonly ReadOnlyMemory<byte> _prefix = client.FullKey("").Wire.Memory;
    private readonly ForwardedWriteLimit _writes = new((int)Math.Max(4, accounts.Budget.Limit / BudgetPerWrite));

    /// <summary>Ends a stream so that its client logs in again and resumes it.</summary>
    public static Status OldToken => new(StatusCode.Unavailable, "grpc-proxy: the token of this stream is no longer valid");

    public EtcdClient Client => client;

    /// <param name="isRead">Whether the call has no side effects, so that it can be repeated at another member.</param>
    /// <returns>
    /// The response; at most its header if <see cref="GrpcCall.EncodedResponse"/> is set, because the client then gets those
    /// bytes instead.
    /// </returns>
    public async Task<T> CallAsync<T>(ServerCallContext context, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call,
        bool isRead = false)
    {
        var grpc = context as GrpcCall;
        if (grpc is not null && (isRead || ReturnsPairs(grpc.Request)))
        {
            await grpc.AdmitAsync(ResponseMemory.Window).ConfigureAwait(false);
        }
        else if (grpc is not { Stream.Head.IsLasting: true })
        {
            return await _writes.RunAsync(AccountOf(context), () => ForwardAsync(context, call, isRead),
                context.CancellationToken).ConfigureAwait(false);
        }

        return await ForwardAsync(context, call, isRead).ConfigureAwait(false);
    }

    private async Task<T> ForwardAsync<T>(ServerCallContext context, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call,
        bool isRead)
    {
        var grpc = context as GrpcCall;
        Metadata headers = HeadersOf(context);
        using IDisposable? window = wide?.TryEnter(grpc?.Request);
        ResponseMemory memory = ResponseMemory.Current = MemoryFor<T>(context, window);
        grpc?.EncodedResponse = null;
        grpc?.ResponseMemory?.Dispose();
        grpc?.ResponseMemory = memory;
        try
        {
            TimeSpan? patience = isRead && IsRetriedByClient(grpc, headers) ? (TimeLeft() ?? TimeSpan.FromMinutes(1)) / 10 : null;
            T response = await MemberWait
                .RunAsync(() => ClientFor(window).CallAsync(headers, Attempt, isRead, memory.Token, TimeLeft()), memory.Token,
                    patience)
                .ConfigureAwait(false);
            grpc?.HasWritten |= !isRead;
            grpc?.EncodedResponse = memory.TakeEncoded();
            return response;
        }
        catch (Exception) when (grpc is { IsPastDeadline: true })
        {
            memory.AskForRetry();
            throw;
        }
        catch (Exception error) when (!context.CancellationToken.IsCancellationRequested
            && (memory.WasEvicted || memory.IsRelayed || (memory.HasResponded && !isRead)))
        {
            if (isRead)
            {
                memory.AskForRetry();
            }

            string cause = memory.WasEvicted ? "the proxy's memory for responses is used up" : error.Message;
            throw new RpcException(
                new Status(StatusCode.Unavailable, $"{(isRead ? "grpc-proxy" : MemoryBudget.AppliedText)}: {cause}"));
        }
        catch (EtcdException error)
        {
            throw ToClient(error);
        }

        TimeSpan? TimeLeft() => context.Deadline == DateTime.MaxValue ? null : context.Deadline - DateTime.UtcNow;

        AsyncUnaryCall<T> Attempt(CallInvoker calls, CallOptions options, Metadata forwarded)
        {
            if (memory.IsRelayed)
            {
                throw new InvalidOperationException("the member's response was interrupted");
            }

            memory.Release();
            return call(calls, options.WithHeaders(forwarded));
        }
    }

    /// <summary>Forwards all responses of a stream until it ends.</summary>
    /// <param name="observe">Is called with each response before it is forwarded.</param>
    public async Task StreamAsync<T>(ServerCallContext context, IServerStreamWriter<T> responses,
        Func<CallInvoker, CallOptions, AsyncServerStreamingCall<T>> call, Action<T>? observe = null)
    {
        Metadata headers = HeadersOf(context);

        // The stream of Election.Observe, whose messages are LeaderResponse, can last forever and gets only small responses, so
        // it reserves no memory in advance.
        bool isLarge = typeof(T) != typeof(LeaderResponse);
        if (isLarge && context is GrpcCall grpc)
        {
            await grpc.AdmitAsync(ResponseMemory.Window).ConfigureAwait(false);
        }

        using IDisposable? window = isLarge ? wide?.TryEnterStream() : null;
        using ResponseMemory memory = ResponseMemory.Current = MemoryFor<T>(context, window);
        try
        {
            await foreach (T response in ReadAllAsync(ClientFor(window),
                (calls, options) => call(calls, options.WithHeaders(headers)), memory.Token).ConfigureAwait(false))
            {
                observe?.Invoke(response);
                Task writing = memory.TakeEncoded() is { } rest
                    ? ((GrpcCall)context).Stream.SendAsync(rest, memory.Token)
                    : responses.WriteAsync(response);
                if (!writing.IsCompleted)
                {
                    // The client is slow, so reserve memory for what the member can send in the meantime.
                    await memory.ReserveAsync(ResponseMemory.Window, memory.Token).ConfigureAwait(false);
                }

                await writing.ConfigureAwait(false);
                memory.Release();
            }
        }
        catch (Exception) when (memory.WasEvicted)
        {
            throw MemoryBudgetError.Error();
        }
        catch (RpcException error)
        {
            memory.AskForRetry();
            throw ToClient(CallFailure.Explain(error, isRead: true));
        }
        catch (EtcdException error)
        {
            throw ToClient(error);
        }
    }

    /// <summary>
    /// Returns the account that a call is charged to. Unlike a member, the proxy cannot verify tokens, so it has no accounts for
    /// users. The budget is shared among certificates and connections instead.
    /// </summary>
    public Account AccountOf(ServerCallContext context) => (context as ClientCall)?.Account ?? accounts.Create();

    /// <summary>
    /// Reads the responses of a streaming call. If the member has no leader and nothing was delivered yet, the call moves to the
    /// next member. After the first response it fails instead, because a new call would repeat responses. In both cases the
    /// member is marked as degraded, so that the client's next attempt goes elsewhere.
    /// </summary>
    private static async IAsyncEnumerable<T> ReadAllAsync<T>(EtcdClient members,
        Func<CallInvoker, CallOptions, AsyncServerStreamingCall<T>> call, [EnumeratorCancellation] CancellationToken cancellation)
    {
        for (int others = members.Connection.Endpoints.Count - 1; ; others--)
        {
            (AsyncServerStreamingCall<T> opened, Endpoint endpoint) =
                await MemberWait.RunAsync(() => members.OpenAtAsync(call, cancellation), cancellation).ConfigureAwait(false);
            using AsyncServerStreamingCall<T> stream = opened;
            for (bool mayMove = others > 0; ; mayMove = false)
            {
                try
                {
                    if (!await stream.ResponseStream.MoveNext(cancellation).ConfigureAwait(false))
                    {
                        yield break;
                    }
                }
                catch (RpcException error) when (EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.NoLeader)
                {
                    endpoint.Degrade(error.Status.Detail);
                    if (mayMove)
                    {
                        break;
                    }

                    throw;
                }

                yield return stream.ResponseStream.Current;
            }
        }
    }

    /// <summary>
    /// Whether the response to a write may contain key-value pairs, and so may be large. Such a write is forwarded only when the
    /// memory budget has admitted its call.
    /// </summary>
    private static bool ReturnsPairs(object? write) =>
        write is TxnRequest or PutRequest { PrevKv: true } or DeleteRangeRequest { PrevKv: true };

    /// <summary>
    /// Whether a read should wait only briefly for a member, because its client retries it, at another proxy if it has one.
    /// etcd's Go client does so with a Range. Quorate's requires a leader if it has other endpoints.
    /// </summary>
    private static bool IsRetriedByClient(GrpcCall? read, Metadata headers) => RequireLeaderEnforcer.IsRequiredBy(headers)
        || (read is { Request: RangeRequest, IsFromGo: true } && headers.Get("client-api-version") is not null);

    private EtcdClient ClientFor(IDisposable? window) => window is null ? client : wide!.Client;

    private ResponseMemory MemoryFor<T>(ServerCallContext context, IDisposable? window) =>
        new(AccountOf(context), context.CancellationToken, context as GrpcCall)
        {
            MayRelay = mayRelay,
            WideWindow = window is null ? 0 : UpstreamWindowSizes.Wide,
            Type = context is GrpcCall ? typeof(T) : null,
            Prefix = _prefix,
        };

    /// <summary>Passes on only the code, the message and the advice. The other details concern only the proxy.</summary>
    private static RpcException ToClient(EtcdException error) =>
        new(new Status(error.Code, error.Message), EtcdException.TrailersOf(error.Advice));

    /// <summary>Returns those of the client's request headers that the proxy forwards to the members.</summary>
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
    /// Returns the client's token, which stands for its user; empty if it has none. Only calls with the same token may share
    /// results, because others may have other permissions.
    /// </summary>
    public static string CallerOf(ServerCallContext context) =>
        context.RequestHeaders.GetValue("token") ?? context.RequestHeaders.GetValue("authorization") ?? "";
}
