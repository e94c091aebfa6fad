using Google.Protobuf;

namespace Quorate.Simulation.Histories.Coordination;

/// <summary>
/// A way to call a member: simulated, by gRPC, by JSON or through a proxy. The type of a request selects the method. Failures and
/// cancellations throw <see cref="CallFailedException"/>.
/// </summary>
internal interface IRoute
{
    string Name { get; }

    /// <summary>Returns the first response.</summary>
    Task<IMessage> CallAsync(IMessage request, CancellationToken cancellation);

    /// <summary>Observes an election, or watches keys and asks for progress notices, until the stream ends.</summary>
    Task StreamAsync(IMessage request, Action<IMessage> receive, CancellationToken cancellation);
}
