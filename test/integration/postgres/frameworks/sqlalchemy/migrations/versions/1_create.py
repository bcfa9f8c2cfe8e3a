import sqlalchemy as sa
from alembic import op

revision = "r1"
down_revision = None


def upgrade():
    writer = op.create_table(
        "writer",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("full_name", sa.String(50), nullable=False, unique=True),
        sa.Column("fax", sa.String(20)),
        sa.Column("token", sa.Uuid, server_default=sa.text("gen_random_uuid()"), nullable=False),
        sa.Column("created", sa.DateTime, server_default=sa.text("now()"), nullable=False),
    )
    op.create_table(
        "post",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("author_id", sa.Integer, nullable=False),
        sa.Column("title", sa.String, nullable=False),
        sa.Column("status", sa.Enum("new", "live", name="status"), nullable=False),
        sa.Column("likes", sa.Integer, nullable=False),
        sa.Column("price", sa.Numeric(10, 2), nullable=False),
        sa.Column("meta", sa.JSON, nullable=False),
        sa.Column("published", sa.DateTime, nullable=False),
    )
    op.bulk_insert(writer, [{"full_name": "Old", "fax": "555"}])


def downgrade():
    op.drop_table("post")
    op.drop_table("writer")
    sa.Enum(name="status").drop(op.get_bind())
