namespace Quorate.Proxy.Gateway;

/// <summary>The gateway cannot start with the given addresses.</summary>
/// <param name="endsLine">Whether to add a line break. etcd omits it after "error parsing endpoint".</param>
internal sealed class GatewayException(string message, bool endsLine = true) : Exception(message + (endsLine ? "\n" : ""));
