using System.Runtime.CompilerServices;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.Internal;
using Amazon.S3;

namespace Quorate.Backup.Stores;

/// <summary>
/// An S3 client that signs requests for a region such as "RegionOne" or "my_zone". The SDK's own setting converts the first to
/// lower case and rejects the second, because at AWS a region is part of a host name. With a custom endpoint, the region appears
/// only in the signature, so such names are valid.
/// </summary>
internal sealed class CustomRegionS3Client(AWSCredentials credentials, AmazonS3Config config, string region)
    : AmazonS3Client(credentials, config)
{
    public static bool IsNeededFor(string region) => region.Any(letter => char.IsAsciiLetterUpper(letter) || letter == '_')
        && region.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '_' or '-' or '.');

    protected override void CustomizeRuntimePipeline(RuntimePipeline pipeline)
    {
        base.CustomizeRuntimePipeline(pipeline);
        pipeline.AddHandlerBefore<Signer>(new SigningRegion(NewRegion(region, region, "", "", "", "")));
    }

    [UnsafeAccessor(UnsafeAccessorKind.Constructor)]
    private static extern RegionEndpoint NewRegion(string name, string displayName, string partition, string dnsSuffix,
        string regionPattern, string hostTemplate);

    private sealed class SigningRegion(RegionEndpoint region) : PipelineHandler
    {
        public override Task<T> InvokeAsync<T>(IExecutionContext executionContext)
        {
            executionContext.RequestContext.Request.AlternateEndpoint = region;
            return base.InvokeAsync<T>(executionContext);
        }
    }
}
