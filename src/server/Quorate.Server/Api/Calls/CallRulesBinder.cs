using Grpc.Core;
using Quorate.Http.Callers;

namespace Quorate.Server.Api.Calls;

/// <summary>Puts each method under its <see cref="CallRules"/> when the services are bound, so that none can miss them.</summary>
internal sealed class CallRulesBinder(ServiceBinderBase binder, ServiceContext services) : ServiceBinderBase
{
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler)
    {
        var rules = new CallRules(method.FullName, services);
        binder.AddMethod(method, (request, call) => rules.RunAsync(handler!, request, call));
    }

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler)
    {
        var rules = new CallRules(method.FullName, services);
        binder.AddMethod(method, (request, responses, call) =>
        {
            (call as ClientCall)?.Request = request;
            return rules.RunStreamAsync(() => handler!(request, responses, call), call);
        });
    }

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        binder.AddMethod(method, new CallRules(method.FullName, services).Around(handler!));
}
