using Grpc.Core;

namespace Quorate.WebConsole;

/// <summary>A request was not relayed to its member, so the page may send it there itself.</summary>
internal sealed class NotRelayedException(string message) : EtcdException(StatusCode.Unavailable, message);
