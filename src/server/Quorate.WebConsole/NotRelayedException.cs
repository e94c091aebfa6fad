using Grpc.Core;

namespace Quorate.WebConsole;

/// <summary>
/// A request for a chosen member was never sent, because no connection to that member was found. So the console's page may safely
/// send it there itself.
/// </summary>
internal sealed class NotRelayedException(string message) : EtcdException(StatusCode.Unavailable, message);
