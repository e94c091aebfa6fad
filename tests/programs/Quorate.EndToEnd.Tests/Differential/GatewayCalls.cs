using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>Sends the unary calls of generated gRPC clients to a member's JSON gateway. Streaming calls still use gRPC.</summary>
internal sealed class GatewayCalls(CallInvoker others, HttpClient http) : CallInvoker
{
    private static readonly JsonFormatter s_formatter = new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        Metadata none = [];
        return new AsyncUnaryCall<TResponse>(
            CallAsync(method, options, request), Task.FromResult(none), () => Status.DefaultSuccess, () => none, () => { });
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
            throw new NotSupportedException();

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        others.AsyncServerStreamingCall(method, host, options, request);

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
            others.AsyncClientStreamingCall(method, host, options);

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
            others.AsyncDuplexStreamingCall(method, host, options);

    private async Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, CallOptions options,
        TRequest request)
        where TRequest : class
        where TResponse : class
    {
        using var message = new HttpRequestMessage(HttpMethod.Post, Protocol.RpcMethod.All[method.FullName].Paths[0])
        {
            Content = new StringContent(s_formatter.Format((IMessage)request)),
        };
        foreach (Metadata.Entry header in options.Headers ?? [])
        {
            message.Headers.Add($"Grpc-Metadata-{header.Key}", header.Value);
        }

        using HttpResponseMessage response = await http.SendAsync(message);
        string text = await response.Content.ReadAsStringAsync();
        if (!response.IsSuccessStatusCode)
        {
            using var error = JsonDocument.Parse(text);
            throw new RpcException(new Status((StatusCode)error.RootElement.GetProperty("code").GetInt32(),
                $"{error.RootElement.GetProperty("message").GetString()} ({(int)response.StatusCode})"));
        }

        MessageDescriptor type = ((IMessage)Activator.CreateInstance<TResponse>()).Descriptor;
        return (TResponse)JsonParser.Default.Parse(text, type);
    }
}
