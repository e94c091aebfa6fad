using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Quorate.Aspire.Hosting;

namespace Aspire.Hosting;

/// <summary>Adds etcd to an AppHost.</summary>
public static class EtcdResourceExtensions
{
    /// <summary>
    /// The member has no peers, so nobody connects to this URL. It is a constant because the member stores it in its data
    /// directory, and it must be the same in every run.
    /// </summary>
    private const string PeerUrl = "http://127.0.0.1:0";

    /// <summary>
    /// Runs a cluster of one member as a process on loopback, with a health check and a link to its console. Its data is deleted
    /// when the AppHost stops, unless <c>WithDataDirectory</c> is used. <c>WithArgs</c> passes further flags to etcd.
    /// </summary>
    /// <param name="name">The name of the resource and of its connection string.</param>
    /// <param name="port">The port for clients; null to let Aspire choose one.</param>
    public static IResourceBuilder<EtcdResource> AddEtcd(this IDistributedApplicationBuilder builder,
        [ResourceName] string name, int? port = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.TryAddSingleton<TemporaryDataRoot>();
        var member = new EtcdResource(name, builder.AppHostDirectory);
        return builder.AddResource(member)
            .WithHttpEndpoint(port, name: EtcdResource.EndpointName)
            .WithArgs(EtcdEntryPoint.DotnetArguments())
            .WithArgs(context => Array.ForEach(Flags(member, context.ExecutionContext.Services), context.Args.Add))
            .WithHttpHealthCheck("/health", endpointName: EtcdResource.EndpointName)
            .WithUrlForEndpoint(EtcdResource.EndpointName, url => url.DisplayLocation = UrlDisplayLocation.DetailsOnly)
            .WithUrlForEndpoint(EtcdResource.EndpointName, _ => new() { Url = "/console/", DisplayText = "Console" })
            .ExcludeFromManifest();
    }

    /// <summary>Keeps the member's data between runs of the AppHost.</summary>
    /// <param name="path">The data directory. A relative path starts at the folder of the AppHost's project.</param>
    public static IResourceBuilder<EtcdResource> WithDataDirectory(this IResourceBuilder<EtcdResource> builder, string path)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        builder.Resource.DataDirectory = Path.GetFullPath(path, builder.ApplicationBuilder.AppHostDirectory);
        return builder;
    }

    private static object[] Flags(EtcdResource member, IServiceProvider services) =>
    [
        "--name", member.Name,
        "--data-dir", member.DataDirectory ?? services.GetRequiredService<TemporaryDataRoot>().DirectoryOf(member),
        "--listen-client-urls",
        ReferenceExpression.Create($"http://localhost:{member.ClientEndpoint.Property(EndpointProperty.TargetPort)}"),
        "--advertise-client-urls", member.ClientEndpoint,
        "--listen-peer-urls", PeerUrl,
        "--initial-advertise-peer-urls", PeerUrl,
        "--initial-cluster", $"{member.Name}={PeerUrl}",

        // Log to standard output, because Aspire shows every line of standard error as an error.
        "--log-outputs", "stdout",
    ];
}
