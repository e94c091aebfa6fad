using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Callers;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Wraps the handler of each method in its <see cref="CheckedCallRunner"/> when the services are bound, so that no method can be
/// left unchecked by mistake.
/// </summary>
internal sealed class CheckedCallBinder(ServiceBinderBase binder, ServiceContext services) : ServiceBinderBase
{
    /// <summary>
    /// Handlers that take the place of a service's unary methods, by method name. They can return any message that encodes like
    /// the generated response.
    /// </summary>
    public Dictionary<string, IUnaryHandler> Replacements { get; } = [];

    /// <remarks>
    /// A Native AOT executable builds the types that a generic virtual method such as this one uses at run time, for each pair of
    /// type arguments. That would take a large part of a member's startup time. So all unary methods are passed to the inner
    /// binder with <see cref="IMessage"/> as both their request and their response type.
    /// </remarks>
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
        AddUnary(method, method.RequestMarshaller.ContextualDeserializer,
            Replacements.GetValueOrDefault(method.Name) ?? new UnaryHandler<TRequest, TResponse>(handler!));

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler)
    {
        var rules = new CheckedCallRunner(method.FullName, services);
        binder.AddMethod(method, (request, responses, call) =>
        {
            (call as ClientCall)?.Request = request;
            return rules.RunStreamAsync(() => handler!(request, responses, call), call);
        });
    }

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        binder.AddMethod(method, new CheckedCallRunner(method.FullName, services).Around(handler!));

    private void AddUnary(IMethod method, Func<DeserializationContext, object> parse, IUnaryHandler handler)
    {
        var rules = new CheckedCallRunner(method.FullName, services);
        var messages = new Marshaller<IMessage>(
            (message, output) => output.Complete(message.ToByteArray()), input => (IMessage)parse(input));
        binder.AddMethod(new Method<IMessage, IMessage>(method.Type, method.ServiceName, method.Name, messages, messages),
            (request, call) => rules.RunAsync(handler, request, call));
    }
}
