using System.Net;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Tests.Stores;

/// <summary>Services that implement the API of S3, but differ from AWS.</summary>
public sealed class S3DialectTests : S3Fixture
{
    /// <summary>Google Cloud Storage does this.</summary>
    [Fact]
    public void Files_are_deleted_if_the_service_responds_with_404_to_the_deletion_of_a_missing_object()
    {
        Service.Fault = (request, answer) => request.Method == HttpMethod.Delete
            && !Service.Objects.ContainsKey(request.RequestUri!.AbsolutePath["/b/".Length..])
            ? FakeS3.Error(404, "NoSuchKey") : answer();
        using var store = new CompressedStore(Open(), compresses: true);
        StoreContract.Check(store, largeLength: 10);
    }

    /// <summary>Buckets with keys of their owner's choice do this.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    public void A_file_is_read_although_its_ETag_is_no_MD5(int length)
    {
        Service.Objects["p/file"] = (new byte[length], null);
        Service.Fault = (_, answer) =>
        {
            HttpResponseMessage response = answer();
            response.Headers.ETag = new($"\"{new string('a', 32)}\"");
            return response;
        };
        using S3Store store = Open();
        using var content = new MemoryStream();

        using (Stream file = store.Open("file")!)
        {
            file.CopyTo(content);
        }

        Assert.Equal(length, content.Length);
    }

    /// <summary>Ceph does this if the permission to list is limited to a prefix.</summary>
    [Fact]
    public void A_403_response_means_a_missing_file_only_if_a_listing_does_not_show_the_file()
    {
        Service.Fault = (request, answer) => answer() is { StatusCode: not HttpStatusCode.NotFound } response
            && request.RequestUri!.AbsolutePath != "/b/p/secret" ? response : FakeS3.Error(403, "AccessDenied");
        using var store = new CompressedStore(Open(), compresses: true);
        StoreContract.Check(store, largeLength: 10);
        Service.Objects["p/secret"] = ([1], null);
        Assert.Contains("AccessDenied", Assert.Throws<IOException>(() => store.Open("secret")).Message);
    }

    [Theory]
    [InlineData("RegionOne")]
    [InlineData("my_zone")]
    public void Requests_are_signed_for_the_region_as_it_was_spelled(string region)
    {
        var scopes = new HashSet<string>();
        Service.Fault = (request, answer) =>
        {
            scopes.Add($"{request.RequestUri!.Authority} {request.Headers.GetValues("Authorization").First().Split('/')[2]}");
            return answer();
        };
        using var store = new S3Store("s3://b/p", Options with { Region = region });
        StoreContract.Check(store, 2 * PartLength);
        Assert.Equal([$"127.0.0.1:1 {region}"], scopes);
    }
}
