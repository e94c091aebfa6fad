using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Simulation.Histories.Coordination;

namespace Quorate.EndToEnd.Tests.Stress.Routes;

/// <summary>A route to a real process. It finds the method of each request, and logs in whenever it lacks a token.</summary>
/// <param name="password">That of root; null if calls need no token.</param>
internal abstract class NetworkRoute(string name, string? password) : IRoute, IDisposable
{
    /// <summary>It only ends a hang.</summary>
    private static readonly TimeSpan s_callTimeout = TimeSpan.FromSeconds(60);

    private static readonly ILookup<MessageDescriptor, MethodDescriptor> s_methods = RpcMethod.Files
        .SelectMany(file => file.Services).SelectMany(service => service.Methods)
        .Where(method => method.Name is not ("Leader" or "RangeStream")).ToLookup(method => method.InputType);

    private volatile string? _token;

    public string Name => name;

    public async Task<IMessage> CallAsync(IMessage request, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(s_callTimeout);
        IMessage? first = null;
        await StreamAsync(request, response => first ??= response, limit.Token);
        return first ?? throw new CallFailedException(new IOException("the call has ended without a response"));
    }

    public async Task StreamAsync(IMessage request, Action<IMessage> receive, CancellationToken cancellation)
    {
        try
        {
            string? token = password is null || request is AuthenticateRequest ? null : _token ??= await LogInAsync(cancellation);
            await SendAsync(s_methods[request.Descriptor].Single(), request, token, receive, cancellation);
        }
        catch (Exception error) when (error is RpcException or HttpRequestException or IOException or OperationCanceledException)
        {
            // A member forgets tokens when it restarts.
            _token = error.Message.Contains("invalid auth token", StringComparison.Ordinal) ? null : _token;
            throw new CallFailedException(error);
        }
    }

    public abstract void Dispose();

    /// <summary>Passes on all responses, and returns at the end of the call.</summary>
    protected abstract Task SendAsync(MethodDescriptor method, IMessage request, string? token, Action<IMessage> receive,
        CancellationToken cancellation);

    private async Task<string> LogInAsync(CancellationToken cancellation)
    {
        IMessage response = await CallAsync(new AuthenticateRequest { Name = "root", Password = password }, cancellation);
        return ((AuthenticateResponse)response).Token;
    }
}
