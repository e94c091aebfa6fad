namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>What a manifest says about one container.</summary>
/// <param name="Name">The container's host name.</param>
/// <param name="DnsNames">The DNS names that resolve to the container's address. Several containers can share a name.</param>
/// <param name="Command">The program and its arguments.</param>
/// <param name="Volumes">Maps each mount point in the container to a folder on the host.</param>
internal sealed record ContainerSpec(string Name, string[] DnsNames, string[] Command, Dictionary<string, string> Variables,
    Dictionary<string, string> Volumes);
