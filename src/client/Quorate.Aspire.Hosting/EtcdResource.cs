using Aspire.Hosting.ApplicationModel;

namespace Quorate.Aspire.Hosting;

/// <summary>A cluster of one member, which an AppHost runs as a process.</summary>
public sealed class EtcdResource : ExecutableResource, IResourceWithConnectionString
{
    internal const string EndpointName = "http";

    internal EtcdResource(string name, string workingDirectory)
        : base(name, "dotnet", workingDirectory) => ClientEndpoint = new EndpointReference(this, EndpointName);

    /// <summary>The member's client endpoint. It serves gRPC, the JSON gateway and the web console.</summary>
    public EndpointReference ClientEndpoint { get; }

    /// <summary>The client URL, such as <c>http://localhost:2379</c>.</summary>
    public ReferenceExpression ConnectionStringExpression => ReferenceExpression.Create($"{ClientEndpoint}");

    /// <summary>The member's data directory; null to use a temporary one.</summary>
    internal string? DataDirectory { get; set; }
}
