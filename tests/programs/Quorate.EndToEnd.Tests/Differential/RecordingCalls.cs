using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>Records the unary calls of generated gRPC clients, in the order of their responses.</summary>
internal sealed class RecordingCalls(TextWriter recording) : Interceptor
{
    private readonly Dictionary<string, string> _userByToken = [];

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        AsyncUnaryCall<TResponse> call = continuation(request, context);
        return new AsyncUnaryCall<TResponse>(RecordAsync(call.ResponseAsync, context, (IMessage)request),
            call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private async Task<TResponse> RecordAsync<TRequest, TResponse>(Task<TResponse> answering,
        ClientInterceptorContext<TRequest, TResponse> context,
        IMessage request)
        where TRequest : class
        where TResponse : class
    {
        string? token = context.Options.Headers?.GetValue("token");
        try
        {
            TResponse response = await answering;
            if (response is AuthenticateResponse login)
            {
                lock (_userByToken)
                {
                    _userByToken[login.Token] = ((AuthenticateRequest)request).Name;
                }
            }

            Write(context.Method.FullName, token, request,
                RecordedCall.Text((IMessage)((IDeepCloneable<TResponse>)response).Clone()));
            return response;
        }
        catch (RpcException error)
        {
            Write(context.Method.FullName, token, request, $"error {(int)error.StatusCode} {error.Status.Detail}");
            throw;
        }
    }

    private void Write(string method, string? token, IMessage request, string text)
    {
        if (RecordedCall.IsComparable(method))
        {
            lock (_userByToken)
            {
                recording.WriteLine(new RecordedCall(method, token is null ? null : _userByToken.GetValueOrDefault(token),
                    request, text).ToLine());
            }
        }
    }
}
