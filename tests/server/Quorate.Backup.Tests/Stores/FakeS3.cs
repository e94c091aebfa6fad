using System.Collections.Specialized;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Web;
using System.Xml.Linq;

namespace Quorate.Backup.Tests.Stores;

/// <summary>An in-memory S3 service with the bucket "b". It can inject faults that cannot be provoked on a real server.</summary>
internal sealed class FakeS3 : HttpMessageHandler
{
    public SortedDictionary<string, (byte[] Content, string? UploadId)> Objects { get; } = new(StringComparer.Ordinal);

    public Dictionary<string, (string Key, string? UploadId, SortedList<int, byte[]> Parts)> Uploads { get; } = [];

    /// <summary>
    /// A hook for injecting faults. It receives each request and a function that executes the request, and may fail before or
    /// after calling that function.
    /// </summary>
    public Func<HttpRequestMessage, Func<HttpResponseMessage>, HttpResponseMessage>? Fault { get; set; }

    public bool IgnoresConditions { get; set; }

    public static HttpResponseMessage Error(int status, string code) => new((HttpStatusCode)status)
    {
        Content = Xml("Error", new XElement("Code", code), new XElement("Message", code)).Content,
    };

    public static HttpResponseMessage Xml(string root, params object[] content)
    {
        byte[] text = Encoding.UTF8.GetBytes($"<?xml version=\"1.0\" encoding=\"UTF-8\"?>{new XElement(root, content)}");
        return new() { Content = new ByteArrayContent(text) { Headers = { ContentLength = text.Length } } };
    }

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        byte[] body = request.Content is null ? [] : await request.Content.ReadAsByteArrayAsync(cancellationToken);
        HttpResponseMessage response = Fault is null ? Answer(request, body) : Fault(request, () => Answer(request, body));
        cancellationToken.ThrowIfCancellationRequested();
        return response;
    }

    private static HttpResponseMessage Stored(byte[] content, int offset = 0)
    {
        var response = new HttpResponseMessage { Content = new ByteArrayContent(content[offset..]) };
        response.Content.Headers.ContentLength = content.Length - offset;
        response.Headers.ETag = new($"\"{Convert.ToHexStringLower(MD5.HashData(content))}\"");
        response.Content.Headers.ContentRange = offset > 0 ? new(offset, content.Length - 1, content.Length) : null;
        return response;
    }

    private static HttpResponseMessage Accepted(byte[] content) => new() { Headers = { ETag = Stored(content).Headers.ETag } };

    private HttpResponseMessage Answer(HttpRequestMessage request, byte[] body)
    {
        string[] path = Uri.UnescapeDataString(request.RequestUri!.AbsolutePath).Split('/', 3);
        NameValueCollection query = HttpUtility.ParseQueryString(request.RequestUri.Query);
        string key = path.ElementAtOrDefault(2) ?? "";
        string? id = request.Headers.TryGetValues("x-amz-meta-upload", out IEnumerable<string>? ids) ? ids.Single() : null;
        if (path[1] != "b")
        {
            return Error(404, "NoSuchBucket");
        }

        if (query["uploadId"] is { } upload)
        {
            return Uploads.ContainsKey(upload) ? Continue(request, upload, query, body) : Error(404, "NoSuchUpload");
        }

        switch (request.Method.Method)
        {
            case "GET" when key.Length == 0:
                return query["list-type"] is null ? ListUploads(query["prefix"] ?? "") : List(query);
            case "GET" when request.Headers.Range is not null && Objects.GetValueOrDefault(key).Content is []:
                return Error(416, "InvalidRange");
            case "GET" or "HEAD" when Objects.TryGetValue(key, out var stored):
                HttpResponseMessage response = Stored(stored.Content, (int)(request.Headers.Range?.Ranges.Single().From ?? 0));
                response.Headers.Add("x-amz-meta-upload", stored.UploadId);
                return response;
            case "PUT":
                return Put(request, key, body, id) ?? Accepted(body);
            case "POST":
                string begun = Guid.NewGuid().ToString();
                Uploads[begun] = (key, id, []);
                return Xml("InitiateMultipartUploadResult", new XElement("UploadId", begun));
            case "DELETE":
                Objects.Remove(key);
                return new HttpResponseMessage(HttpStatusCode.NoContent);
            default:
                return Error(404, "NoSuchKey");
        }
    }

    private HttpResponseMessage Continue(HttpRequestMessage request, string upload, NameValueCollection query, byte[] body)
    {
        (string key, string? id, SortedList<int, byte[]> parts) = Uploads[upload];
        if (request.Method == HttpMethod.Put)
        {
            parts[int.Parse(query["partNumber"]!)] = body;
            return Accepted(body);
        }

        if (request.Method == HttpMethod.Post && Put(request, key, [.. parts.Values.SelectMany(part => part)], id) is { } refusal)
        {
            return refusal;
        }

        Uploads.Remove(upload);
        return Xml("CompleteMultipartUploadResult", new XElement("Key", key));
    }

    /// <summary>Stores an object and returns null, or returns an error response if the If-None-Match condition fails.</summary>
    private HttpResponseMessage? Put(HttpRequestMessage request, string key, byte[] content, string? id)
    {
        if (request.Headers.IfNoneMatch.Count > 0 && !IgnoresConditions && Objects.ContainsKey(key))
        {
            return Error(412, "PreconditionFailed");
        }

        Objects[key] = (content, id);
        return null;
    }

    private HttpResponseMessage ListUploads(string prefix) => Xml("ListMultipartUploadsResult", Uploads
        .Where(each => each.Value.Key.StartsWith(prefix, StringComparison.Ordinal))
        .Select(each => new XElement("Upload", new XElement("Key", each.Value.Key), new XElement("UploadId", each.Key))));

    private HttpResponseMessage List(NameValueCollection query)
    {
        string prefix = query["prefix"] ?? "";
        string[] rest = [.. Objects.Keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal))
            .Select(key => query["delimiter"] is not null && key.IndexOf('/', prefix.Length) is >= 0 and int end
                ? key[..(end + 1)] : key)
            .Distinct().Where(key => string.CompareOrdinal(key, query["continuation-token"]) > 0)];
        string[] page = [.. rest.Take(int.Parse(query["max-keys"]!))];
        return Xml("ListBucketResult", new XElement("IsTruncated", page.Length < rest.Length),
            new XElement("NextContinuationToken", page.LastOrDefault()),
            page.Select(key => Objects.TryGetValue(key, out var stored)
                ? new XElement("Contents", new XElement("Key", key), new XElement("Size", stored.Content.Length))
                : new XElement("CommonPrefixes", new XElement("Prefix", key))));
    }
}
